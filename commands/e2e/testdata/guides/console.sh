# shellcheck shell=bash
serve
signalbox users create ada@example.com
