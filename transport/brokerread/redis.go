package brokerread

import (
	"bufio"
	"cmp"
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/secret"
)

// redisSession reads the keys of one engine.
type redisSession struct {
	broker.Settings
	conn  redis.Conn
	limit *limitedConn

	// The search for queues, or Celery's exchanges, goes on from read to read, since a result backend may fill the database with keys.
	cursor   string
	searched bool // to the end, at least once
	found    map[string]bool

	wasCounted map[string]bool // Celery's queues that this session has found in the database

	unackedSearch unackedSearch

	hosts          map[string]string // of RQ's workers, by name
	unacked        []string          // ids of Celery's tasks
	reservedBefore map[string]uint32 // a checksum of those that were due, by queue

	info                redisInfo // of the last read; nil: it gave none
	readsWithoutInfo    int       // that are still to come
	readsWithoutPing    int       // likewise
	deniesPing          bool
	readsWithoutClients int
}

func newRedis(s broker.Settings) *redisSession {
	return &redisSession{Settings: s, cursor: "0", found: map[string]bool{}, wasCounted: map[string]bool{}}
}

func (r *redisSession) begin(conn net.Conn, a broker.Address) error {
	r.limit = newLimitedConn(conn)
	r.conn = redis.NewConn(r.limit, 0, 0)
	if err := logIn(r.conn, a.User, a.Password); err != nil {
		return refusedAs(err, errLogin)
	}
	if a.Database == "0" {
		return nil
	}
	_, err := r.conn.Do("SELECT", a.Database)
	return refusedAs(err, "has no database with that number")
}

func logIn(conn redis.Conn, user string, password secret.Text) error {
	if password.IsZero() {
		return nil
	}
	args := []any{password.Reveal()}
	if user != "" {
		args = []any{user, password.Reveal()}
	}
	_, err := conn.Do("AUTH", args...)
	return err
}

func (r *redisSession) end() {}

// errorCode returns the first word of an error reply of Redis, and false for any other error.
func errorCode(err error) (code string, isReply bool) {
	reply, isReply := errors.AsType[redis.Error](err)
	code, _, _ = strings.Cut(string(reply), " ")
	return code, isReply
}

// refusedAs words an error reply of Redis, and leaves other errors as they are.
func refusedAs(err error, otherwise refusal) error {
	code, isReply := errorCode(err)
	if !isReply {
		return err
	}
	return cmp.Or(map[string]refusal{"NOAUTH": "requires a password", "LOADING": "is loading its data",
		"NOPERM": "refuses a read command: the user needs +@read and +select on the queues' keys",
		"DENIED": "is in protected mode", "MOVED": "is part of a cluster, which is not supported"}[code], otherwise)
}

func (r *redisSession) count(names []string) (counts []broker.Count, warnings []string, err error) {
	r.limit.budget = maxReplyBytes
	switch r.Engine {
	case engine.RQ:
		counts, warnings, err = r.countRQ()
	case engine.Dramatiq:
		counts, warnings, err = r.countDramatiq(names)
	case engine.Huey:
		counts, warnings, err = r.countHuey(names)
	case engine.Arq:
		counts, err = r.countArq()
	case engine.Taskiq:
		counts, warnings, err = r.countTaskiq()
	default:
		counts, warnings, err = r.countCelery(names)
	}
	return counts, warnings, refusedAs(err, "refuses a read command")
}

// each sends one command for each key in a pipeline. A key that holds another type than the command's counts as absent.
func (r *redisSession) each(command string, keys []string, args ...any) (replies []any, err error) {
	// In parts, so that neither side blocks writing while the other does.
	for part := range slices.Chunk(keys, 500) {
		for _, key := range part {
			if err := r.conn.Send(command, append([]any{key}, args...)...); err != nil {
				return nil, err
			}
		}
		some, err := redis.Values(r.conn.Do(""))
		if err != nil {
			return nil, err
		}
		for _, reply := range some {
			if e, failed := reply.(redis.Error); failed && !strings.HasPrefix(string(e), "WRONGTYPE") {
				return nil, e
			}
		}
		replies = append(replies, some...)
	}
	return replies, nil
}

func length(reply any) int64 {
	n, _ := reply.(int64)
	return min(max(n, 0), 1<<40)
}

// scan takes one step of SCAN or HSCAN.
func (r *redisSession) scan(command string, args ...any) (cursor string, items [][]byte, err error) {
	reply, err := redis.Values(r.conn.Do(command, args...))
	if err == nil {
		_, err = redis.Scan(reply, &cursor, &items)
	}
	return cursor, items, err
}

// maxFoundName bounds the memory of a search. Shorter names that are invalid are kept, so that firstQueues reports them.
const maxFoundName = 4096

// search adds the names that some more keys stand for to those found.
func (r *redisSession) search(pattern string, nameOf func(key string) string) error {
	for range scanSteps {
		cursor, keys, err := r.scan("SCAN", r.cursor, "MATCH", pattern, "COUNT", 1000)
		if err != nil {
			r.cursor = "0"
			return err
		}
		for _, key := range keys {
			if name := nameOf(string(key)); name != "" && len(name) <= maxFoundName && len(r.found) <= broker.MaxQueues {
				r.found[name] = true
			}
		}
		if r.cursor = cursor; cursor == "0" {
			r.searched = true
			break
		}
	}
	return nil
}

func keysOf[V any](m map[string]V) []string { return slices.Collect(maps.Keys(m)) }

// firstQueues sorts the names and cuts them to what is counted.
func firstQueues[T any](queues map[string]T) (names, warnings []string) {
	names = slices.DeleteFunc(slices.Sorted(maps.Keys(queues)), func(name string) bool { return !broker.IsQueueName(name) })
	if n := len(queues) - len(names); n > 0 {
		warnings = append(warnings, human.Plural(n, "queue is", "queues are")+" not counted: a name must be 1 to 255 bytes of printable UTF-8.")
	}
	if len(names) > broker.MaxQueues {
		return names[:broker.MaxQueues], append(warnings, tooManyQueues)
	}
	return names, warnings
}

const (
	// maxReplyBytes bounds what one read takes from Redis.
	maxReplyBytes = 32 << 20

	errTooMuch  refusal = "sends more data than is read"
	errNotRedis refusal = "does not speak the Redis protocol there"
)

// limitedConn checks each length that a reply announces before the library allocates that much: one huge number from whatever
// listens at the address would otherwise end the server.
type limitedConn struct {
	net.Conn
	in     *bufio.Reader
	budget int64
	header []byte // checked, and not yet passed on
	body   int64  // bytes of a string that are still to come
}

func newLimitedConn(conn net.Conn) *limitedConn {
	return &limitedConn{Conn: conn, in: bufio.NewReader(conn), budget: maxReplyBytes}
}

func (c *limitedConn) Read(p []byte) (n int, err error) {
	if len(c.header) == 0 && c.body > 0 {
		n, err = c.in.Read(p[:min(int64(len(p)), c.body)])
		c.body -= int64(n)
		return n, err
	}
	if len(c.header) == 0 {
		if err := c.readHeader(); err != nil {
			return 0, err
		}
	}
	n = copy(p, c.header)
	c.header = c.header[n:]
	return n, nil
}

func (c *limitedConn) readHeader() error {
	line, err := c.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) || len(line) > 0 && !strings.Contains("+-:$*", string(line[:1])) {
		return errNotRedis
	}
	if err != nil {
		return err
	}
	c.budget -= int64(len(line))
	if line[0] == '$' || line[0] == '*' {
		n, err := strconv.ParseInt(strings.TrimSpace(string(line[1:])), 10, 32)
		switch {
		case err != nil:
			return errNotRedis
		case n < 0:
		case line[0] == '$':
			c.budget, c.body = c.budget-n, n+2
		default:
			c.budget -= 16*n + 256 // its elements, and the stack frame that reads them
		}
	}
	if c.budget < 0 {
		return errTooMuch
	}
	c.header = line
	return nil
}
