package brokerread

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
)

// How Dramatiq, Huey, arq and taskiq keep queues in Redis by default. Redis keeps no empty key, and none of them lists its queues,
// so a queue that was found once counts as empty when its keys are gone.

// maxRunningJobs bounds the oldest due jobs of an arq queue that are checked for being in progress.
const maxRunningJobs = 1000

// findQueues goes on with the search for keys, and returns the queues that are known now.
func (r *redisSession) findQueues(known []string, pattern string, queueOf func(key string) string) (names, warnings []string, err error) {
	err = r.search(pattern, queueOf)
	queues := map[string]bool{}
	for _, name := range slices.Concat(known, keysOf(r.found)) {
		queues[name] = true
	}
	names, warnings = firstQueues(queues)
	if len(names) == 0 {
		warnings = append(warnings, "No queue was found yet: check the database number, or name the queue.")
	}
	return names, warnings, err
}

// lengths asks for the length of one key of each queue.
func (r *redisSession) lengths(command string, names []string, prefix, suffix string) ([]int64, error) {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = prefix + name + suffix
	}
	replies, err := r.each(command, keys)
	lengths := make([]int64, len(names))
	for i, reply := range replies {
		lengths[i] = length(reply)
	}
	return lengths, err
}

// countDramatiq reads a list of ids and a hash of messages, which stay until they are acknowledged. Delayed ones have their own pair.
func (r *redisSession) countDramatiq(known []string) (counts []broker.Count, warnings []string, err error) {
	prefix := cmp.Or(r.KeyPrefix, "dramatiq") + ":"
	names, warnings, err := r.findQueues(known, globEscaper.Replace(prefix)+"*.msgs", func(key string) string {
		name := strings.TrimSuffix(strings.TrimPrefix(key, prefix), ".msgs")
		return strings.TrimSuffix(strings.TrimSuffix(name, ".DQ"), ".XQ")
	})
	waiting, errWaiting := r.lengths("LLEN", names, prefix, "")
	held, errHeld := r.lengths("HLEN", names, prefix, ".msgs")
	delayed, errDelayed := r.lengths("HLEN", names, prefix, ".DQ.msgs")
	for i, name := range names {
		counts = append(counts, broker.Count{Queue: name, Waiting: waiting[i], Reserved: new(max(held[i]-waiting[i], 0)), Scheduled: &delayed[i]})
	}
	return counts, warnings, cmp.Or(err, errWaiting, errHeld, errDelayed)
}

// countHuey reads a list, or with priorities a sorted set.
func (r *redisSession) countHuey(known []string) (counts []broker.Count, warnings []string, err error) {
	names, warnings, err := r.findQueues(known, "huey.*", func(key string) string {
		for _, prefix := range []string{"huey.redis.", "huey.schedule.", "huey.results."} {
			if name, found := strings.CutPrefix(key, prefix); found {
				return name
			}
		}
		return ""
	})
	listed, errListed := r.lengths("LLEN", names, "huey.redis.", "")
	ranked, errRanked := r.lengths("ZCARD", names, "huey.redis.", "")
	scheduled, errScheduled := r.lengths("ZCARD", names, "huey.schedule.", "")
	for i, name := range names {
		counts = append(counts, broker.Count{Queue: name, Waiting: listed[i] + ranked[i], Scheduled: &scheduled[i]})
	}
	return counts, warnings, cmp.Or(err, errListed, errRanked, errScheduled)
}

// namedOr returns the queues that the user has named, or else the engine's default one.
func (r *redisSession) namedOr(usual string) []string {
	if len(r.Queues) > 0 {
		return r.Queues
	}
	return []string{usual}
}

// countArq reads a set sorted by due time. A job stays in it while it runs.
func (r *redisSession) countArq() (counts []broker.Count, err error) {
	now := strconv.FormatInt(time.Now().UnixMilli(), 10)
	for _, name := range r.namedOr("arq:queue") {
		due, errDue := redis.Int64(r.conn.Do("ZCOUNT", name, "-inf", now))
		later, errLater := redis.Int64(r.conn.Do("ZCOUNT", name, "("+now, "+inf"))
		oldest, errOldest := redis.Strings(r.conn.Do("ZRANGEBYSCORE", name, "-inf", now, "LIMIT", 0, maxRunningJobs))
		marks, errMarks := r.lengths("EXISTS", oldest, "arq:in-progress:", "")
		if err := cmp.Or(errDue, errLater, errOldest, errMarks); err != nil {
			return nil, err
		}
		var running int64
		for _, n := range marks {
			running += n
		}
		counts = append(counts, broker.Count{Queue: name, Waiting: max(length(due)-running, 0), Reserved: &running, Scheduled: new(length(later))})
	}
	return counts, nil
}

// countTaskiq reads the list of ListQueueBroker, or the stream of RedisStreamBroker.
func (r *redisSession) countTaskiq() (counts []broker.Count, warnings []string, err error) {
	for _, name := range r.namedOr("taskiq") {
		kind, err := redis.String(r.conn.Do("TYPE", name))
		if err != nil {
			return nil, nil, err
		}
		if kind != "stream" {
			waiting, err := r.lengths("LLEN", []string{name}, "", "")
			if err != nil {
				return nil, nil, err
			}
			counts = append(counts, broker.Count{Queue: name, Waiting: waiting[0]})
			continue
		}
		count, known, err := r.countStream(name)
		switch {
		case err != nil:
			return nil, nil, err
		case known:
			counts = append(counts, count)
		default:
			warnings = []string{"The length of a stream is unknown: it needs Redis 7 or newer, and exactly one consumer group."}
		}
	}
	return counts, warnings, nil
}

// countStream goes by the consumer group, because a stream keeps the entries that were handled.
func (r *redisSession) countStream(name string) (c broker.Count, known bool, err error) {
	groups, err := redis.Values(r.conn.Do("XINFO", "GROUPS", name))
	if err != nil || len(groups) != 1 {
		return c, false, err
	}
	fields, _ := groups[0].([]any)
	c.Queue = name
	for i := 0; i+1 < len(fields); i += 2 {
		switch key, _ := redis.String(fields[i], nil); key {
		case "lag":
			_, known = fields[i+1].(int64)
			c.Waiting = length(fields[i+1])
		case "pending":
			c.Reserved = new(length(fields[i+1]))
		}
	}
	return c, known, nil
}
