package brokerread

import (
	"context"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// maxListedClients keeps a large Redis from spending its time on CLIENT LIST.
const maxListedClients = 2000

// Connections implements broker.Reader. A failure is no outage: the user may lack the permission, and a proxy may hang up.
func (r *reader) Connections(ctx context.Context) *int64 {
	session, isRedis := r.session.(*redisSession)
	if !isRedis || r.conn == nil || session.info.number("connected_clients") > maxListedClients {
		return nil
	}
	if session.readsWithoutClients > 0 {
		session.readsWithoutClients--
		return nil
	}
	conn := r.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	session.limit.budget = maxReplyBytes
	text, err := redis.String(session.conn.Do("CLIENT", "LIST", "TYPE", "pubsub"))
	if err == nil {
		return new(countSubscribers(text, r.address.Database))
	}
	session.readsWithoutClients = infoPause
	if _, isRefused := errorCode(err); !isRefused {
		r.disconnect()
	}
	return nil
}

// countSubscribers counts the clients of a database that listen to patterns, as workers do for the control channel and for each other.
func countSubscribers(clients, database string) (n int64) {
	for line := range strings.Lines(clients) {
		fields := strings.Fields(line)
		if slices.Contains(fields, "db="+database) && !slices.Contains(fields, "psub=0") {
			n++
		}
	}
	if database == "0" { // the server's own subscription selects no database
		n--
	}
	return max(n, 0)
}
