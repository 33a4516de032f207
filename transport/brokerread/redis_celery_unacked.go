package brokerread

import (
	"cmp"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/google/uuid"
)

// Redis keeps no empty hash, so the lack of the usual one does not show that workers hold nothing: the application may have set
// unacked_key. Such a hash is recognized by its content, which is messages under their delivery tags.

const otherUnackedKey = "Reserved and scheduled tasks are not counted: the application sets unacked_key in broker_transport_options."

// maxProbedHashes ends one read's search early, since the application may keep many hashes of its own.
const maxProbedHashes = 500

// unackedSearch goes on from read to read.
type unackedSearch struct {
	cursor     string
	foundOther bool
	// The usual hash was seen, or a whole search has found no other.
	isUsual bool
}

// searchOtherUnacked takes some steps of the search. A Redis before 6.2, or a user who may not read all keys, ends none.
func (r *redisSession) searchOtherUnacked() error {
	s := &r.unackedSearch
	for step, probed := 0, 0; step < scanSteps && probed < maxProbedHashes && !s.foundOther; step++ {
		cursor, keys, err := r.scan("SCAN", cmp.Or(s.cursor, "0"), "MATCH", globEscaper.Replace(r.KeyPrefix)+"*", "COUNT", 1000, "TYPE", "hash")
		if err == nil {
			s.foundOther, err = r.hasOtherUnacked(keys)
		}
		if _, refused := errorCode(err); refused {
			return nil
		} else if err != nil {
			return err
		}
		probed += len(keys)
		if s.cursor = cursor; cursor == "0" {
			s.isUsual = true
			break
		}
	}
	return nil
}

func (r *redisSession) hasOtherUnacked(hashes [][]byte) (bool, error) {
	var keys []string
	for _, key := range hashes {
		if string(key) != r.KeyPrefix+unackedKey {
			keys = append(keys, string(key))
		}
	}
	fields, err := r.each("HRANDFIELD", keys)
	for i, field := range fields {
		if tag, _ := redis.String(field, nil); uuid.Validate(tag) == nil {
			if found, err := r.holdsOwnMessage(keys[i], tag); found || err != nil {
				return found, err
			}
		}
	}
	return false, err
}

// holdsOwnMessage is false for the usual hash of an application with another global_keyprefix, whose bindings have that prefix too.
func (r *redisSession) holdsOwnMessage(key, tag string) (bool, error) {
	reply, err := r.conn.Do("HGET", key, tag)
	text, _ := reply.([]byte)
	message, ok := readUnacked(text)
	if err != nil || !ok || message.taskID == "" {
		return false, err
	}
	prefix, hasUsualName := strings.CutSuffix(key, unackedKey)
	if !hasUsualName {
		return true, nil
	}
	bindings := prefix + bindingKey
	n, err := redis.Int(r.conn.Do("EXISTS", bindings+cmp.Or(message.to.exchange, message.to.key), bindings+"celery.pidbox"))
	return n == 0 && err == nil, err
}
