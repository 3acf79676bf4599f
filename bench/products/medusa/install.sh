# shellcheck shell=bash
# Medusa does not look for a configuration whose name ends in .cjs.
ln -sf medusa-config.cjs medusa-config.js
