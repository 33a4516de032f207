# An example of a Celery worker with the z4j agent. Put your own application in its place.
FROM python:3.15-slim
WORKDIR /app
COPY compose/worker/requirements.txt .
# A volume made from /buffer keeps its owner.
RUN pip install --no-cache-dir --requirement requirements.txt \
 && install -d -m 0700 -o 65534 -g 65534 /buffer
COPY --chown=65534:65534 signalbox-celery/signalbox_celery.py .
COPY --chown=65534:65534 compose/worker/tasks.py .
USER 65534:65534
