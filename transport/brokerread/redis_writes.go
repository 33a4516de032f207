package brokerread

import (
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
)

const (
	// infoPause is how many reads go without INFO after it has failed, so that denials do not fill the broker's ACL log.
	infoPause = 60
	// nearlyFull is the share of maxmemory below which a full Redis has room again.
	nearlyFull = 0.95
)

// redisInfo has the fields of a reply to INFO.
type redisInfo map[string]string

func parseInfo(text string) redisInfo {
	info := redisInfo{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		info[name] = value
	}
	return info
}

// number is 0 for a field that is missing.
func (i redisInfo) number(name string) int64 {
	value, _, _ := strings.Cut(strings.TrimPrefix(i[name], "count="), ",")
	n, _ := strconv.ParseInt(value, 10, 64)
	return n
}

func (i redisInfo) hasGrown(name string, before redisInfo) bool {
	return before != nil && i.number(name) > before.number(name)
}

// memory compares with the previous reply, which may be nil.
func (i redisInfo) memory(before redisInfo) broker.Writes {
	limit := i.number("maxmemory")
	used := i.number("used_memory") - i.number("mem_not_counted_for_evict")
	switch {
	case i["used_memory"] == "":
		return broker.WritesUnknown
	case i.hasGrown("errorstat_OOM", before), limit > 0 && used > limit && i["maxmemory_policy"] == "noeviction":
		return broker.WritesFull
	case limit > 0 && float64(used) > nearlyFull*float64(limit) && !i.hasGrown("evicted_keys", before):
		return broker.WritesNearlyFull
	}
	return broker.WritesAccepted
}

// isMistakenForMaster needs a refused write, because a replica may have been chosen only for the server to read.
func (i redisInfo) isMistakenForMaster() bool {
	return i["role"] == "slave" && i["slave_read_only"] == "1" && i.number("errorstat_READONLY") > 0
}

// readWrites finds out whether Redis takes new tasks. After an error the connection is of no use.
func (r *redisSession) readWrites() (broker.Writes, error) {
	if r.readsWithoutInfo > 0 {
		r.readsWithoutInfo--
		return broker.WritesUnknown, nil
	}
	text, err := redis.String(r.conn.Do("INFO", "default"))
	_, isRefused := errorCode(err)
	if isRefused {
		r.info, r.readsWithoutInfo = nil, infoPause
		return broker.WritesUnknown, nil
	}
	if err != nil {
		return broker.WritesUnknown, err
	}
	before := r.info
	r.info = parseInfo(text)
	if r.info.isMistakenForMaster() {
		return broker.WritesReadOnly, nil
	}
	isStopped, err := r.isStoppedByDisk()
	if isStopped {
		return broker.WritesUnsaved, nil
	}
	return r.info.memory(before), err
}

// isStoppedByDisk asks with PING, which Redis refuses whenever a failed save stops writes. Whether it does depends on a setting.
// It also asks now and then while all is well, so that a missing permission is known before it matters.
func (r *redisSession) isStoppedByDisk() (bool, error) {
	hasFailed := r.info["rdb_last_bgsave_status"] == "err" || r.info["aof_last_write_status"] == "err"
	if !hasFailed && r.readsWithoutPing > 0 {
		r.readsWithoutPing--
		return false, nil
	}
	r.readsWithoutPing = infoPause
	_, err := r.conn.Do("PING")
	code, isRefused := errorCode(err)
	r.deniesPing = code == "NOPERM"
	if !isRefused {
		return false, err
	}
	return hasFailed && (code == "MISCONF" || r.info.number("errorstat_MISCONF") > 0), nil
}

const (
	withoutInfo = "Signalbox cannot tell whether Redis accepts tasks, because it does not answer INFO: the user needs +info and +ping."
	withoutPing = "Signalbox may not notice when Redis cannot save, because it does not answer PING: the user needs +ping."
)

// addWrites completes a reading. A proxy may close the connection at INFO, which is no outage. But where INFO has worked, its
// failure is that of the read.
func (r *reader) addWrites(session *redisSession, reading *broker.Reading) (err error) {
	reading.Writes, err = session.readWrites()
	if err != nil && session.info != nil {
		return err
	}
	if err != nil {
		session.readsWithoutInfo = infoPause
		r.disconnect()
	}
	switch {
	case session.info == nil:
		reading.Warning = strings.TrimSpace(reading.Warning + " " + withoutInfo)
	case session.deniesPing:
		reading.Warning = strings.TrimSpace(reading.Warning + " " + withoutPing)
		reading.WritesArePartial = true
	}
	return nil
}
