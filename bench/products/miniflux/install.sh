# Unpacks Miniflux 2.2.6 from Debian 13, with separate package lists, because Debian 12 does not have it.
need postgres cc curl
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mkdir -p apt/partial
echo "deb ${mirror:?run apt-get update first} trixie main" >trixie.list
trixie=(-qq -o "Dir::Etc::SourceList=$PWD/trixie.list" -o Dir::Etc::SourceParts=-
  -o "Dir::State::Lists=$PWD/apt" -o "Dir::Cache=$PWD")
apt-get "${trixie[@]}" update
apt-get "${trixie[@]}" download miniflux
dpkg-deb -x miniflux_2.2.6-*.deb package
