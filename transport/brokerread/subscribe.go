package brokerread

import (
	"cmp"
	"context"
	"time"

	"signalbox/appliance/agent/broker"
)

// probeTimeout is how long a broker may stay silent after a probe.
const probeTimeout = 10 * time.Second

const (
	errSilent refusal = "stopped responding"
	errClosed refusal = "closed the connection"
)

// Subscribe subscribes to Celery's events at the first address that allows it. ctx bounds only that.
func Subscribe(ctx context.Context, s broker.Settings) (broker.Subscription, error) {
	return connectFirst(ctx, s, func(r *reader) (broker.Subscription, error) {
		if r.address.Kind == broker.AMQP {
			return subscribeRabbit(r.conn, r.address)
		}
		return subscribeRedis(r)
	})
}

// connectFirst returns what begin makes of the first address at which it succeeds. Its error is a refusal.
func connectFirst[T any](ctx context.Context, s broker.Settings, begin func(*reader) (T, error)) (none T, _ error) {
	var first string
	for i := range s.Addresses {
		r := &reader{settings: s}
		made, err := connectTo(ctx, r, i, begin)
		if err == nil {
			return made, nil
		}
		r.disconnect()
		first = cmp.Or(first, r.explain(err))
	}
	return none, refusal(first)
}

func connectTo[T any](ctx context.Context, r *reader, index int, begin func(*reader) (T, error)) (made T, err error) {
	ctx, cancel := r.shareOfTime(ctx, index)
	defer cancel()
	if err := r.connect(ctx, r.settings.Addresses[index]); err != nil {
		return made, cmp.Or(ctx.Err(), err)
	}
	conn := r.conn
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	made, err = begin(r)
	if !keep() {
		return made, ctx.Err()
	}
	return made, err
}
