package brokerread

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
)

// How Celery's library Kombu keeps queues in Redis: a set of bindings for each exchange, a list for each queue and priority, and
// one hash with the messages that workers have taken and not acknowledged.
const (
	bindingKey     = "_kombu.binding."
	usualSeparator = "\x06\x16"
	priorities     = 10
	unackedKey     = "unacked"
)

const (
	scanSteps  = 25 // of about 1,000 keys each, in one read
	maxUnacked = 10000
)

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// route is how a message was addressed.
type route struct{ exchange, key string }

// bindings are the queues that Celery has declared.
type bindings struct {
	separators map[string]string // by queue
	queues     map[route]string
	unreadable bool // some have a separator that could not be recognised
}

func (r *redisSession) countCelery(known []string) (counts []broker.Count, warnings []string, err error) {
	bound, err := r.readBindings(known)
	if err != nil {
		return nil, nil, err
	}
	separators := maps.Clone(bound.separators)
	for _, name := range known {
		separators[name] = cmp.Or(separators[name], r.Separator, usualSeparator)
	}
	names, warnings := firstQueues(separators)
	var lists []string
	for _, name := range names {
		lists = append(lists, r.KeyPrefix+name)
		for p := 1; p < priorities; p++ { // all of them, whatever the application's priority_steps
			lists = append(lists, r.KeyPrefix+name+separators[name]+strconv.Itoa(p))
		}
	}
	lengths, err := r.each("LLEN", lists)
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		c := broker.Count{Queue: name}
		for j := i * priorities; j < (i+1)*priorities; j++ {
			c.Waiting += length(lengths[j])
		}
		// Redis keeps no empty lists, so only a binding tells an empty queue from one that is somewhere else. FLUSHALL deletes the
		// binding with the tasks, so a queue that was here is still counted.
		if c.Waiting > 0 || bound.separators[name] != "" || r.wasCounted[name] {
			r.wasCounted[name] = true
			counts = append(counts, c)
		}
	}
	switch {
	case bound.unreadable:
		warnings = append(warnings, "Some queues may be missing or undercounted: set the separator to sep of Celery's broker_transport_options.")
	case len(counts) == 0 && r.searched:
		warnings = append(warnings, "No Celery queue was found: check the database number and the key prefix.")
	case !r.searched:
		warnings = append(warnings, "The search for queues is still going on, so some may be missing.")
	}
	malformed, err := r.countUnacked(counts, bound.queues)
	if r.unackedSearch.foundOther {
		warnings = append(warnings, otherUnackedKey)
	}
	if malformed > 0 {
		warnings = append(warnings, human.Plural(malformed, "reserved message is", "reserved messages are")+" malformed and not counted.")
	}
	if errors.Is(err, errTooMuch) {
		return counts, append(warnings, fmt.Sprintf("Reserved and scheduled tasks are not counted: there are more than %d, or %d MiB.",
			maxUnacked, maxReplyBytes>>20)), nil
	}
	return counts, warnings, err
}

func (r *redisSession) findExchanges() error {
	prefix := r.KeyPrefix + bindingKey
	return r.search(globEscaper.Replace(prefix)+"*", func(key string) string {
		// Remote control and events have exchanges too, but no tasks.
		if name := strings.TrimPrefix(key, prefix); name != "celeryev" && !strings.HasSuffix(name, ".pidbox") {
			return name
		}
		return ""
	})
}

func (r *redisSession) readBindings(known []string) (bindings, error) {
	b := bindings{separators: map[string]string{}, queues: map[route]string{}}
	if err := r.findExchanges(); err != nil {
		return b, err
	}
	// An exchange usually has the name of its queue, so known queues need not wait for the search.
	exchanges := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(known), maps.Keys(r.found)))))
	keys := make([]string, len(exchanges))
	for i, name := range exchanges {
		keys[i] = r.KeyPrefix + bindingKey + name
	}
	replies, err := r.each("SMEMBERS", keys)
	for i, reply := range replies {
		members, _ := redis.Strings(reply, nil) // a key of another type has none
		if len(members) == 0 {
			delete(r.found, exchanges[i])
		}
		for _, member := range members {
			separator := cmp.Or(r.Separator, separatorOf(member, exchanges[i]))
			parts := strings.Split(member, separator) // routing key, pattern, queue
			queue := parts[len(parts)-1]
			if key, ok := strings.CutSuffix(member, separator+separator+exchanges[i]); ok { // the name may contain the separator
				parts[0], queue = key, exchanges[i]
			}
			switch {
			case len(parts) < 3:
				b.unreadable = true
			case !strings.HasPrefix(queue, "bcast."): // a worker's own end of a broadcast
				b.separators[queue], b.queues[route{exchanges[i], parts[0]}] = separator, queue
			}
		}
	}
	return b, err
}

// separatorOf recognises the separator in a binding. That of a direct exchange has an empty pattern, and so the separator twice.
func separatorOf(binding, exchange string) string {
	twice := strings.TrimSuffix(strings.TrimPrefix(binding, exchange), exchange)
	switch half := twice[:len(twice)/2]; {
	case strings.Contains(binding, usualSeparator):
	case half != "" && half+half == twice:
		return half
	case strings.Count(binding, "::") == 1: // as Celery's manual suggests
		return ":"
	}
	return usualSeparator
}

// countUnacked adds the tasks that workers hold. Their ids, queues and times are only in the messages, which are read and dropped.
func (r *redisSession) countUnacked(counts []broker.Count, queues map[route]string) (malformed int, err error) {
	r.unacked = nil
	reserved, scheduled, now := map[string]int64{}, map[string]int64{}, time.Now()
	checksums := map[string]uint32{}
	malformed, err = r.eachUnacked(func(tag []byte, message unackedMessage) {
		queue := cmp.Or(queues[message.to], message.to.key)
		if due, err := rawjson.ParseTimeOrUTC(message.eta); err == nil && due.After(now) {
			scheduled[queue]++
		} else {
			reserved[queue]++
			checksums[queue] ^= crc32.ChecksumIEEE(tag)
		}
		r.unacked = append(r.unacked, message.taskID)
	})
	if err == nil {
		err = r.searchOtherUnacked()
	}
	r.unackedSearch.isUsual = r.unackedSearch.isUsual || len(r.unacked) > 0
	if err != nil || r.unackedSearch.foundOther || !r.unackedSearch.isUsual {
		return malformed, err
	}
	for i := range counts {
		c := &counts[i]
		c.Reserved, c.Scheduled = new(reserved[c.Queue]), new(scheduled[c.Queue])
		c.Moving = r.reservedBefore != nil && checksums[c.Queue] != r.reservedBefore[c.Queue]
	}
	r.reservedBefore = checksums
	return malformed, nil
}

// eachUnacked visits the messages that workers hold, with their delivery tags.
func (r *redisSession) eachUnacked(visit func(tag []byte, m unackedMessage)) (malformed int, err error) {
	n, err := redis.Int(r.conn.Do("HLEN", r.KeyPrefix+unackedKey))
	if err != nil {
		return malformed, err
	}
	if n > maxUnacked {
		return malformed, errTooMuch
	}
	seen := map[string]bool{}
	for cursor := "0"; n > 0; {
		var items [][]byte
		if cursor, items, err = r.scan("HSCAN", r.KeyPrefix+unackedKey, cursor, "COUNT", 200); err != nil {
			return malformed, err
		}
		for i := 0; i+1 < len(items); i += 2 {
			if seen[string(items[i])] {
				continue
			}
			seen[string(items[i])] = true // a scan may return a field twice
			if message, ok := readUnacked(items[i+1]); ok {
				visit(items[i], message)
			} else {
				malformed++
			}
		}
		if cursor == "0" {
			break
		}
	}
	return malformed, nil
}

// unackedMessage is what is read of a message that a worker holds.
type unackedMessage struct {
	taskID, eta string
	to          route
}

// readUnacked reads a list of message, exchange and routing key.
func readUnacked(text []byte) (m unackedMessage, ok bool) {
	doc, err := celeryevent.ParseJSON(text)
	if err != nil {
		return m, false
	}
	defer doc.Release()
	list := doc.Root()
	headers := list.Index(0).Get("headers")
	// The headers of Celery's protocol 1 have no id.
	m.taskID = cmp.Or(celeryevent.Text(headers.Get("id")), celeryevent.Text(list.Index(0).Get("properties").Get("correlation_id")))
	m.eta = celeryevent.Text(headers.Get("eta"))
	m.to = route{celeryevent.Text(list.Index(1)), celeryevent.Text(list.Index(2))}
	return m, list.Index(0).Kind() == rawjson.Object
}
