# Installs Gitea from conda-forge.
need postgres cc curl jq git
micromamba create -y -q -p "$PWD/env" -c conda-forge gitea=1.25.5
