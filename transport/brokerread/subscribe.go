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
	var first string
	for i := range s.Addresses {
		r := &reader{settings: s}
		sub, err := r.subscribe(ctx, i)
		if err == nil {
			return sub, nil
		}
		r.disconnect()
		first = cmp.Or(first, r.explain(err))
	}
	return nil, refusal(first)
}

func (r *reader) subscribe(ctx context.Context, index int) (sub broker.Subscription, err error) {
	ctx, cancel := r.shareOfTime(ctx, index)
	defer cancel()
	if err := r.connect(ctx, r.settings.Addresses[index]); err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	conn := r.conn
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	if r.address.Kind == broker.AMQP {
		sub, err = subscribeRabbit(conn, r.address)
	} else {
		sub, err = subscribeRedis(r)
	}
	if !keep() {
		return nil, ctx.Err()
	}
	return sub, err
}
