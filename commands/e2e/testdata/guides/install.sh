# shellcheck shell=bash
# The guide starts the server itself.
