from z4j_celery.engine import CeleryEngineAdapter

def get_health(self, get_health=CeleryEngineAdapter.get_health):
    with self.celery_app.connection_for_read() as broker:
        queues = self.celery_app.amqp.queues.items()
        depths = {name: queue(broker.default_channel).queue_declare().message_count for name, queue in queues}
    return get_health(self) | {"queue_depths": depths}

CeleryEngineAdapter.get_health = get_health
