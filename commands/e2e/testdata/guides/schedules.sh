# shellcheck shell=bash
serve
celery_worker
