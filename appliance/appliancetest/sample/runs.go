package sample

import (
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
)

var workers = []string{"celery@web-1", "celery@web-2", "celery@media-1"}

// task is one of the shop's task functions.
type task struct {
	name, queue string
	workers     []string
	typical     time.Duration
}

var (
	sendReceipt = task{"mail.send_receipt", "mail", workers[:2], 350 * time.Millisecond}
	charge      = task{"billing.charge", "billing", workers[1:2], 900 * time.Millisecond}
	checkout    = task{"orders.checkout", "default", workers[:2], 120 * time.Millisecond}
	reserve     = task{"stock.reserve", "default", workers[:2], 45 * time.Millisecond}
	thumbnail   = task{"images.make_thumbnail", "images", workers[2:], 2400 * time.Millisecond}
	reindex     = task{"search.reindex", "search", workers[:1], 6 * time.Second} // no worker consumes its queue
	export      = task{"reports.export_orders", "reports", []string{"rq@reports-1"}, 41 * time.Second}

	everyday = []task{sendReceipt, sendReceipt, sendReceipt, charge, charge, checkout, checkout, reserve, reserve, thumbnail}
)

// exception is a way to fail.
type exception struct{ class, message, frames string }

var (
	refused = exception{"ConnectionError", "HTTPSConnectionPool(host='pay.shop.example', port=443): Connection refused", `
  File "/srv/shop/billing/tasks.py", line 31, in charge
    receipt = gateway.capture(order.payment_id, order.total)
  File "/srv/shop/billing/gateway.py", line 88, in capture
    response = self.session.post(f"{self.url}/v2/captures", json=body, timeout=10)
  File "/srv/shop/.venv/lib/python3.12/site-packages/requests/adapters.py", line 700, in send
    raise ConnectionError(e, request=request)`}
	noAddress = exception{"KeyError", "'shipping_address'", `
  File "/srv/shop/mail/tasks.py", line 19, in send_receipt
    body = render_receipt(order)
  File "/srv/shop/mail/render.py", line 54, in render_receipt
    address = order.details["shipping_address"]
              ~~~~~~~~~~~~~^^^^^^^^^^^^^^^^^^^^`}
	badImage = exception{"UnidentifiedImageError", "cannot identify image file 'uploads/teapot.heic'", `
  File "/srv/shop/images/tasks.py", line 12, in make_thumbnail
    with Image.open(path) as image:`}
	tooSlow = exception{"JobTimeoutException", "Task exceeded maximum timeout value (180 seconds)", `
  File "/srv/shop/reports/tasks.py", line 44, in export_orders
    writer.writerows(orders.iterator())`}
	deadlock = exception{"OperationalError", "deadlock detected", `
  File "/srv/shop/stock/tasks.py", line 27, in reserve
    item = Item.objects.select_for_update().get(sku=sku)`}
)

// run is one execution of a task.
type run struct {
	id, engine, name, queue, worker string
	parent, root                    string
	kwargs                          object
	at                              time.Time
	took                            time.Duration
	raised                          *exception
}

func (s *Shop) run(t task, at time.Time) run {
	return run{id: uuid.NewString(), engine: "celery", name: s.text(t.name), queue: s.text(t.queue), at: at,
		worker: s.text(t.workers[s.random.IntN(len(t.workers))]),
		took:   time.Duration(float64(t.typical) * (0.6 + s.random.ExpFloat64()/2)),
		kwargs: object{"order_id": 48000 + s.random.IntN(2000), "locale": s.text("en_GB")}}
}

func (s *Shop) failing(t task, e exception, at time.Time) run {
	r := s.run(t, at)
	r.raised = &exception{s.name(e.class), s.text(e.message), strings.ReplaceAll(e.frames, "tasks.py", s.name("tasks")+".py")}
	return r
}

// events are those of its arrival, its start and its end.
func (r run) events() []object {
	event := func(kind string, after time.Duration, data object) object {
		data["task_name"], data["queue"] = r.name, r.queue
		return object{"id": uuid.NewString(), "kind": kind, "engine": r.engine, "task_id": r.id, "occurred_at": r.at.Add(after), "data": data}
	}
	const queued = 30 * time.Millisecond
	arrival := object{"args": []any{}, "kwargs": r.kwargs}
	if r.parent != "" {
		arrival["parent_task_id"], arrival["root_task_id"] = r.parent, r.root
	}
	kind, end := "task.succeeded", object{"worker": r.worker, "runtime_ms": r.took.Milliseconds(), "result": object{"ok": true}}
	if e := r.raised; e != nil {
		kind, end = "task.failed", object{"worker": r.worker, "exception": e.class, "exception_message": e.message,
			"traceback": fmt.Sprintf(`Traceback (most recent call last):
  File "/srv/shop/.venv/lib/python3.12/site-packages/celery/app/trace.py", line 453, in trace_task
    R = retval = fun(*args, **kwargs)%s
%s: %s
`, e.frames, e.class, e.message)}
	}
	return []object{event("task.received", 0, arrival), event("task.started", queued, object{"worker": r.worker}), event(kind, queued+r.took, end)}
}
