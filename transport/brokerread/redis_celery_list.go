package brokerread

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/rawjson"
)

const (
	// listedOfOne and listedOfAll bound the messages that one listing reads from the queues.
	listedOfOne = 200
	listedOfAll = 5000
)

// celeryList is the list of one queue and priority.
type celeryList struct{ queue, key string }

// List implements broker.Reader. A failure is not reported: the next Read shows whether the broker works.
func (r *reader) List(ctx context.Context) *task.Listing {
	session, isRedis := r.session.(*redisSession)
	if !isRedis || r.conn == nil || session.lists == nil {
		return nil
	}
	conn := r.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	listing, err := session.listCelery()
	if err == nil {
		return listing
	}
	if errors.Is(err, errTooMuch) || ctx.Err() != nil { // Large messages: the next listing reads fewer.
		session.listedOfOne = max(session.listedOfOne/4, 1)
	}
	r.disconnect()
	return nil
}

// listCelery follows the way of a message, from its list to a worker, so that it misses few that move meanwhile.
func (r *redisSession) listCelery() (*task.Listing, error) {
	r.limit.budget = maxReplyBytes
	keys := make([]string, len(r.lists))
	for i, list := range r.lists {
		keys[i] = list.key
	}
	// One message more than is used shows that a list goes on. Workers take from the right.
	most := max(min(r.listedOfOne, listedOfAll/max(len(keys), 1)), 1)
	replies, err := r.each("LRANGE", keys, -most-1, -1)
	if err != nil {
		return nil, err
	}
	listing := &task.Listing{}
	for i, reply := range replies {
		messages, _ := redis.ByteSlices(reply, nil) // a key of another type has none
		for j, text := range messages {
			id, isReturned := readQueued(text)
			listing.TaskIDs = append(listing.TaskIDs, id)
			if j > 0 || len(messages) <= most {
				continue
			}
			if isReturned {
				id = ""
			}
			listing.Cuts = append(listing.Cuts, task.Cut{Queue: r.lists[i].queue, TaskID: id})
		}
	}
	r.limit.budget = maxReplyBytes
	_, err = r.eachUnacked(func(_ []byte, m unackedMessage) { listing.TaskIDs = append(listing.TaskIDs, m.taskID) })
	listing.TaskIDs = slices.DeleteFunc(listing.TaskIDs, func(id string) bool { return id == "" })
	return listing, err
}

// readQueued reads a message in a list. A returned one has been with a worker.
func readQueued(text []byte) (taskID string, isReturned bool) {
	doc, err := celeryevent.ParseJSON(text)
	if err != nil {
		return "", false
	}
	defer doc.Release()
	isReturned, _ = doc.Root().Get("headers").Get("redelivered").Bool()
	return taskIDOf(doc.Root()), isReturned
}

// taskIDOf also reads messages of Celery's protocol 1, whose headers have no id.
func taskIDOf(message rawjson.Value) string {
	return cmp.Or(celeryevent.Text(message.Get("headers").Get("id")), celeryevent.Text(message.Get("properties").Get("correlation_id")))
}
