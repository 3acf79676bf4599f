# Unpacks Debian 12's Request Tracker 5.0.3. Installing it would add a mail server.
need postgres cc curl
apt_install libdbd-pg-perl libterm-readkey-perl starlet
apt-get download -qq request-tracker5
dpkg-deb -x request-tracker5_5.0.3*.deb package
mapfile -t modules < <(dpkg-deb -f request-tracker5_5.0.3*.deb Depends | grep -oE 'lib[a-z0-9-]+-perl')
apt_install "${modules[@]}"
sed -i "s|'/|'$PWD/package/|" package/usr/share/request-tracker5/lib/RT/Generated.pm
