package trend

import (
	"bytes"
	"strings"
)

// engineMark ends the engine in the stored name of a queue. It is no UTF-8, so neither an engine nor a queue contains it.
const engineMark = "\xff"

// queueKey is the name under which a queue is counted: two engines may each have a queue of the same name.
func queueKey(engine, queue string) string {
	if engine == "" || queue == "" {
		return queue
	}
	return engine + engineMark + queue
}

// splitKey undoes queueKey. Other names have no engine, and neither have the queues that older versions counted.
func splitKey(key string) (engine, name string) {
	if engine, name, found := strings.Cut(key, engineMark); found {
		return engine, name
	}
	return "", key
}

// assignEngines gives a queue that an older version counted the engine that it has elsewhere in the buckets, so that an upgrade
// does not break its series in two. If several engines have the name, nobody knows whose it was, and it stays apart.
func assignEngines(buckets [][]byte) error {
	keyOf, old := map[string]string{}, map[int]bool{}
	for i, encoded := range buckets {
		err := eachCell(encoded, func(key []byte, _ *counts, _ []byte) error {
			switch _, name, found := bytes.Cut(key, []byte(engineMark)); {
			case !found:
				old[i] = old[i] || string(key) != otherName
			case keyOf[string(name)] == "":
				keyOf[string(name)] = string(key)
			case keyOf[string(name)] != string(key):
				keyOf[string(name)] = string(name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for i, isOld := range old {
		if !isOld || len(keyOf) == 0 {
			continue
		}
		b := bucket{}
		err := eachCell(buckets[i], func(key []byte, n *counts, runtimes []byte) error {
			if assigned, ok := keyOf[string(key)]; ok {
				key = []byte(assigned)
			}
			c := cellOf(b, key)
			c.add(n)
			return c.runtimes.addEncoded(runtimes)
		})
		if err != nil {
			return err
		}
		buckets[i] = b.encode()
	}
	return nil
}

// selects reports whether a stored name counts for the query.
func (q *Query) selects(key []byte) bool {
	engine, name, found := bytes.Cut(key, []byte(engineMark))
	if !found {
		engine, name = nil, key
	}
	return q.Name == "" || string(name) == q.Name && (q.Engine == "" || string(engine) == q.Engine)
}
