package brokerread

import (
	"hash/maphash"
	"slices"

	"github.com/gomodule/redigo/redis"
)

const sharedChannelWarning = "Celery 5.3 on Sentinel uses one channel for all databases, so the events of other applications on this Redis " +
	"appear here too, unless each has its own global_keyprefix"

var hashSeed = maphash.MakeSeed()

// legacyChannel is where Kombu before 5.4 publishes through Sentinel: it leaves "{db}" in the name instead of the database's number.
// The zero value is for a broker without Sentinel.
type legacyChannel struct {
	pattern string
	warning string

	recent [1024]uint64 // hashes of the latest messages on the usual channel
	next   int
}

// subscribe takes both patterns in one command, so that no message comes between the replies. A user who may read only the usual one
// gets that and a warning.
func (l *legacyChannel) subscribe(conn redis.Conn, usual string) error {
	_, err := conn.Do("PSUBSCRIBE", usual, l.pattern)
	if code, _ := errorCode(err); code == "NOPERM" {
		l.warning = "events of Celery 5.3 and older are not read: for those, the user also needs &" + l.pattern
		_, err = conn.Do("PSUBSCRIBE", usual)
	} else if err == nil {
		_, err = conn.Receive()
	}
	return err
}

// admit is false for a duplicate. With sentinel_fanout_compat, a newer Kombu publishes on the usual channel and then on this one.
func (l *legacyChannel) admit(pattern, message []byte) bool {
	if l.pattern == "" {
		return true
	}
	hash := maphash.Bytes(hashSeed, message)
	if string(pattern) != l.pattern {
		l.recent[l.next] = hash
		l.next = (l.next + 1) % len(l.recent)
		return true
	}
	if slices.Contains(l.recent[:], hash) {
		return false
	}
	l.warning = sharedChannelWarning
	return true
}
