# Installs Gitea from conda-forge.
need postgres redis-server cc curl git
micromamba create -y -q -p "$PWD/env" -c conda-forge gitea=1.25.5
