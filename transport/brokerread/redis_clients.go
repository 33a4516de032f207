package brokerread

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/task"
)

// maxListedClients keeps a large Redis from spending its time on CLIENT LIST.
const maxListedClients = 2000

// Connections implements broker.Reader. A failure is no outage: the user may lack the permission, and a proxy may hang up.
func (r *reader) Connections(ctx context.Context) []task.BrokerConnection {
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
	text, err := redis.String(session.conn.Do("CLIENT", "LIST"))
	if err == nil {
		return parseClients(text, r.address.Database)
	}
	session.readsWithoutClients = infoPause
	if _, isRefused := errorCode(err); !isRefused {
		r.disconnect()
	}
	return nil
}

// parseClients keeps the connections of a database.
func parseClients(text, database string) []task.BrokerConnection {
	all := []task.BrokerConnection{}
	for line := range strings.Lines(text) {
		fields := map[string]string{}
		for field := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		if fields["db"] == database {
			all = append(all, task.BrokerConnection{ID: fields["id"], Age: seconds(fields["age"]), Idle: seconds(fields["idle"]), Role: roleOf(fields)})
		}
	}
	return all
}

func seconds(text string) time.Duration {
	n, _ := strconv.ParseInt(text, 10, 32)
	return time.Duration(n) * time.Second
}

// roleOf goes by the commands that Kombu uses.
func roleOf(client map[string]string) task.ConnectionRole {
	switch {
	case client["cmd"] == "brpop":
		return task.Taker
	case client["cmd"] == "publish":
		return task.Publisher
	case client["psub"] != "" && client["psub"] != "0":
		return task.Subscriber
	}
	return task.OtherClient
}
