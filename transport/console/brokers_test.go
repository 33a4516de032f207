package console_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestBrokerOnTheQueuesPage(t *testing.T) {
	t.Parallel()
	notRedis := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(notRedis.Close)
	s := appliancetest.Start(t)
	admin, operator := signedIn(t, s, "admin"), signedIn(t, s, "operator")
	const page, connect = "/p/default/queues", "/p/default/brokers/new"
	url := "redis://:hunter2@" + notRedis.Listener.Addr().String()

	admin.get(page).shows("Connect a broker")
	operator.get(page).lacks("Connect a broker")
	operator.post(connect, "engine", "celery", "url", url).is(http.StatusForbidden)
	admin.post(connect, "engine", "celery", "url", url+"/x").is(http.StatusUnprocessableEntity, "number of the database").lacks("hunter2")
	admin.post(connect, "engine", "celery", "url", url, "key_prefix", hostile, "queues", "mail\r\n\r\npdf\r\n")
	operator.get(page).shows("The broker is unreachable, so depths are unknown.", "does not speak the Redis protocol").lacks("hunter2", "Edit")

	var all shape.Brokers
	s.Do("GET", "/projects/default/brokers", nil, http.StatusOK, &all)
	one := "/p/default/brokers/" + all.Items[0].ID
	admin.get(one+"/edit").shows("Leave empty to keep redis://127.0.0.1", "pdf").lacks("hunter2")
	admin.post(one+"/edit", "engine", "celery", "key_prefix", "shop:")
	admin.get(page).shows("prefix shop:")
	admin.post(one + "/remove")
	admin.get(page).lacks("unreachable")

	d := deploy(t, s, s.Mint("web").Config)
	d.heartbeat(`{"adapter_health":{"celery.queue_depths":"{\"default\":40}","rq.queue_depths":"{\"default\":7}"}}`)
	admin.get("/p/default/trends?by=queue").shows("default (celery)", "default (rq)")
	admin.get("/p/default/trends?by=queue&name=default&engine=rq").shows("Queue depth 7")
	d.heartbeat(`{"adapter_health":{"rq.broker_error":"Timeout reading from socket"}}`)
	admin.get(page).shows("40 tasks waiting in 1 queue", "agent web cannot reach its rq broker", "did not respond in time")
}
