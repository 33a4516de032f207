# shellcheck shell=bash
serve
celery_worker
signalbox notifications channels create ops --kind webhook --url http://127.0.0.1:7700/hook --disabled
