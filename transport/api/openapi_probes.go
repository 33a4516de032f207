package api

import (
	"reflect"
	"slices"

	"signalbox/transport"
	"signalbox/transport/doctorapi"
)

// probeRoutes describes the routes below Prefix that other packages serve, because they work without the database or admit agents too.
func probeRoutes() []route {
	type holdQuery struct {
		Hold int `json:"hold" limit:"required,min=0,max=90" doc:"Seconds between the two events"`
	}
	events := content{"text/event-stream", []reflect.Type{typeOf[struct {
		Data string `json:"data" doc:"JSON with the server's time"`
	}]()}}
	health := operation{response: typeOf[transport.Health]()}
	return slices.Concat(
		section{title: "Server", where: anywhere, healthCheck: true}.of(
			route{at: "GET /health", id: "getHealth", op: health, about: "Check that the process is alive."},
			route{at: "GET /health/ready", id: "getReadiness", op: health, also: []int{503}, about: "Check that the server can take work."},
		),
		section{title: "Connection tests", where: anywhere}.of(
			route{at: "GET /doctor/echo", id: "testEcho", op: operation{response: typeOf[doctorapi.Echo]()}, also: []int{429},
				about: "Show how the server sees this request. `signalbox doctor` tests a proxy with these routes."},
			route{at: "GET /doctor/stream", id: "testStream", op: operation{query: typeOf[holdQuery]()}, also: []int{429},
				forms: []content{events}, about: "Send two server-sent events with a pause between them."},
			route{at: "POST /doctor/sink", id: "testUpload", op: operation{response: typeOf[doctorapi.Sunk]()}, readOnly: true,
				also: []int{413, 422, 429}, about: "Count and discard a body of any type, up to 32 MiB."},
			route{at: "GET /doctor/ws", id: "testWebSocket", status: 101, also: []int{426, 429},
				about: "Open a WebSocket that replies to one message and closes."},
		),
	)
}
