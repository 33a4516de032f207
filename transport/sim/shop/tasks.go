// Package shop simulates the task queue of a small online shop: its tasks, their failures, and an agent that reports them over
// the real protocol. The demo and the console's sample data are built from it.
package shop

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"
)

// Workers are the shop's Celery workers.
var Workers = []string{"celery@web-1", "celery@web-2", "celery@media-1"}

// Task is one of the shop's task functions.
type Task struct {
	Name, Queue string
	Workers     []string
	Typical     time.Duration
}

// The shop's tasks. Everyday lists the frequent ones in proportion.
var (
	SendReceipt = Task{"mail.send_receipt", "mail", Workers[:2], 350 * time.Millisecond}
	Charge      = Task{"billing.charge", "billing", Workers[1:2], 900 * time.Millisecond}
	Checkout    = Task{"orders.checkout", "default", Workers[:2], 120 * time.Millisecond}
	Reserve     = Task{"stock.reserve", "default", Workers[:2], 45 * time.Millisecond}
	Thumbnail   = Task{"images.make_thumbnail", "images", Workers[2:], 2400 * time.Millisecond}
	Reindex     = Task{"search.reindex", "search", Workers[:1], 6 * time.Second} // no worker consumes its queue
	Export      = Task{"reports.export_orders", "reports", []string{"rq@reports-1"}, 41 * time.Second}

	Everyday = []Task{SendReceipt, SendReceipt, SendReceipt, Charge, Charge, Checkout, Checkout, Reserve, Reserve, Thumbnail}
)

// Exception is a way to fail.
type Exception struct{ Class, Message, Frames string }

// The shop's failures.
var (
	Refused = Exception{"ConnectionError", "HTTPSConnectionPool(host='pay.shop.example', port=443): Connection refused", `
  File "/srv/shop/billing/tasks.py", line 31, in charge
    receipt = gateway.capture(order.payment_id, order.total)
  File "/srv/shop/billing/gateway.py", line 88, in capture
    response = self.session.post(f"{self.url}/v2/captures", json=body, timeout=10)
  File "/srv/shop/.venv/lib/python3.12/site-packages/requests/adapters.py", line 700, in send
    raise ConnectionError(e, request=request)`}
	NoAddress = Exception{"KeyError", "'shipping_address'", `
  File "/srv/shop/mail/tasks.py", line 19, in send_receipt
    body = render_receipt(order)
  File "/srv/shop/mail/render.py", line 54, in render_receipt
    address = order.details["shipping_address"]
              ~~~~~~~~~~~~~^^^^^^^^^^^^^^^^^^^^`}
	BadImage = Exception{"UnidentifiedImageError", "cannot identify image file 'uploads/teapot.heic'", `
  File "/srv/shop/images/tasks.py", line 12, in make_thumbnail
    with Image.open(path) as image:`}
	TooSlow = Exception{"JobTimeoutException", "Task exceeded maximum timeout value (180 seconds)", `
  File "/srv/shop/reports/tasks.py", line 44, in export_orders
    writer.writerows(orders.iterator())`}
	Deadlock = Exception{"OperationalError", "deadlock detected", `
  File "/srv/shop/stock/tasks.py", line 27, in reserve
    item = Item.objects.select_for_update().get(sku=sku)`}
)

// Run is one execution of a task.
type Run struct {
	ID, Engine, Name, Queue, Worker string
	Parent, Root                    string
	Kwargs                          object
	At                              time.Time
	Waited, Took                    time.Duration
	Raised                          *Exception
}

// Run makes up a successful run of the task that arrives at the given time. Its order is new, or a retry would take it for a resent one.
func (t Task) Run(random *rand.Rand, at time.Time) Run {
	return Run{ID: uuid.NewString(), Engine: "celery", Name: t.Name, Queue: t.Queue, At: at, Waited: 30 * time.Millisecond,
		Worker: t.Workers[random.IntN(len(t.Workers))],
		Took:   time.Duration(float64(t.Typical) * (0.6 + random.ExpFloat64()/2)),
		Kwargs: object{"order_id": 10_000_000 + random.IntN(90_000_000), "locale": "en_GB"}}
}

// Start is when a worker starts the run.
func (r Run) Start() time.Time { return r.At.Add(r.Waited) }

// End is when the run succeeds or fails.
func (r Run) End() time.Time { return r.Start().Add(r.Took) }

// Event is one record of an event batch.
type Event struct {
	ID     string    `json:"id"`
	Kind   string    `json:"kind"`
	Engine string    `json:"engine"`
	TaskID string    `json:"task_id"`
	At     time.Time `json:"occurred_at"`
	Data   object    `json:"data"`
}

// Event adds the task's name and queue to data.
func (r Run) Event(kind string, at time.Time, data object) Event {
	data["task_name"], data["queue"] = r.Name, r.Queue
	return Event{ID: uuid.NewString(), Kind: kind, Engine: r.Engine, TaskID: r.ID, At: at, Data: data}
}

// Events are those of its arrival, its start and its end.
func (r Run) Events() []Event {
	arrival := object{"args": []any{}, "kwargs": r.Kwargs}
	if r.Parent != "" {
		arrival["parent_task_id"], arrival["root_task_id"] = r.Parent, r.Root
	}
	kind, end := "task.succeeded", object{"worker": r.Worker, "runtime_ms": r.Took.Milliseconds(), "result": object{"ok": true}}
	if e := r.Raised; e != nil {
		kind, end = "task.failed", object{"worker": r.Worker, "exception": e.Class, "exception_message": e.Message,
			"traceback": fmt.Sprintf(`Traceback (most recent call last):
  File "/srv/shop/.venv/lib/python3.12/site-packages/celery/app/trace.py", line 453, in trace_task
    R = retval = fun(*args, **kwargs)%s
%s: %s
`, e.Frames, e.Class, e.Message)}
	}
	return []Event{r.Event("task.received", r.At, arrival), r.Event("task.started", r.Start(), object{"worker": r.Worker}), r.Event(kind, r.End(), end)}
}
