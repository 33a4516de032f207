package shop

import "slices"

// Served has one task of each queue that Workers consume.
var Served = []Task{Checkout, SendReceipt, Thumbnail, Charge}

// Worker is a Celery worker as a heartbeat describes it.
type Worker struct {
	Name              string
	Queues            []string
	PID, Pool, Active int
}

// Fleet returns the Workers, idle.
func Fleet() []Worker {
	fleet := make([]Worker, len(Workers))
	for i, name := range Workers {
		fleet[i] = Worker{Name: name, PID: 2140 + 17*i, Pool: 8 - 2*i}
		for _, t := range Served {
			if slices.Contains(t.Workers, name) {
				fleet[i].Queues = append(fleet[i].Queues, t.Queue)
			}
		}
	}
	return fleet
}

// Health is the adapter_health of a heartbeat. depths has the number of waiting tasks by queue.
func Health(depths map[string]int, workers []Worker) map[string]any {
	details := object{}
	for _, w := range workers {
		var queues []object
		for _, name := range w.Queues {
			queues = append(queues, object{"name": name})
		}
		details[w.Name] = object{"active_queues": queues, "active": make([]object, w.Active),
			"stats": object{"pid": w.PID, "pool": object{"max-concurrency": w.Pool}}}
	}
	return object{"celery.broker_type": "redis", "celery.queue_depths": encode(depths), "celery.worker_details": encode(details)}
}
