package brokerread

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
)

// maxRateLimited bounds the jobs whose queue one read looks up.
const maxRateLimited = 10000

// countRQ adds to each queue's list the jobs that RQ keeps out of it until a rate limit has room, or until other jobs have ended.
func (r *redisSession) countRQ() (counts []broker.Count, warnings []string, err error) {
	prefix := cmp.Or(r.KeyPrefix, "rq")
	keys, err := redis.Strings(r.conn.Do("SMEMBERS", prefix+":queues"))
	if err != nil {
		return nil, nil, err
	}
	limited, isCut, err := r.countRateLimited(prefix)
	if err != nil {
		return nil, nil, err
	}
	if len(keys)+len(limited) == 0 {
		return nil, []string{"No RQ queue was found: check the database number and the key prefix."}, nil
	}
	queues := map[string]bool{}
	for _, key := range slices.Concat(keys, r.Queues, keysOf(limited)) {
		queues[strings.TrimPrefix(key, prefix+":queue:")] = true
	}
	names, warnings := firstQueues(queues)
	if isCut {
		warnings = append(warnings, fmt.Sprintf("Only %d jobs that wait for a rate limit are counted, of %d limits at most.",
			maxRateLimited, broker.MaxQueues))
	}
	queued, errQueued := r.lengths("LLEN", names, prefix+":queue:", "")
	ready, errReady := r.lengths("ZCARD", names, prefix+":ready:", "")
	deferred, errDeferred := r.lengths("ZCARD", names, prefix+":deferred:", "")
	scheduled, errScheduled := r.lengths("ZCARD", names, prefix+":scheduled:", "")
	if err := cmp.Or(errQueued, errReady, errDeferred, errScheduled); err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		due := queued[i] + ready[i] + limited[name]
		counts = append(counts, broker.Count{Queue: name, Waiting: due + deferred[i], Scheduled: &scheduled[i], NoneIsDue: due == 0})
	}
	return counts, warnings, r.readRQHosts(prefix)
}

// countRateLimited counts by queue. RQ keeps these jobs by their limit, and only each job names its queue.
func (r *redisSession) countRateLimited(prefix string) (byQueue map[string]int64, isCut bool, err error) {
	limits, err := redis.Strings(r.conn.Do("SMEMBERS", prefix+":rl-keys"))
	if err != nil {
		return nil, false, err
	}
	slices.Sort(limits)
	var jobs []string
	for _, limit := range limits[:min(len(limits), broker.MaxQueues)] {
		ids, err := redis.Strings(r.conn.Do("ZRANGE", prefix+":rl:"+limit+":rate_limited", 0, maxRateLimited-len(jobs)))
		if err != nil {
			return nil, false, err
		}
		for _, id := range ids {
			jobs = append(jobs, prefix+":job:"+id)
		}
		if len(jobs) > maxRateLimited {
			break
		}
	}
	origins, err := r.each("HGET", jobs[:min(len(jobs), maxRateLimited)], "origin")
	byQueue = map[string]int64{}
	for _, origin := range origins {
		if queue, _ := redis.String(origin, nil); queue != "" { // a job that has expired or was deleted has none
			byQueue[queue]++
		}
	}
	return byQueue, len(jobs) > maxRateLimited || len(limits) > broker.MaxQueues, err
}

// readRQHosts finds the machines of RQ's workers, whose names are random. A user that may read only the queues goes without.
func (r *redisSession) readRQHosts(prefix string) error {
	r.hosts = map[string]string{}
	keys, err := redis.Strings(r.conn.Do("SMEMBERS", prefix+":workers"))
	var hosts []any
	if err == nil {
		hosts, err = r.each("HGET", keys[:min(len(keys), broker.MaxQueues)], "hostname")
	}
	for i, reply := range hosts {
		if host, _ := redis.String(reply, nil); broker.IsQueueName(host) {
			r.hosts[strings.TrimPrefix(keys[i], prefix+":worker:")] = host
		}
	}
	if _, refused := errorCode(err); refused {
		return nil
	}
	return err
}
