package brokerread

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/appliancetest/testkit"
)

func infoReply(fields string) string {
	text := "# Memory\r\n" + strings.ReplaceAll(fields, " ", "\r\n") + "\r\n"
	return fmt.Sprintf("$%d\r\n%s", len(text), text)
}

// openWithInfo reads an empty Redis that gives the replies to INFO in turn. At an empty one it closes the connection.
func openWithInfo(t *testing.T, ping string, infos []string) broker.Reader {
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	var asked atomic.Int64
	serve := func(conn net.Conn) {
		defer conn.Close()
		for in := redis.NewConn(conn, 0, 0); ; {
			command, err := redis.Strings(in.Receive())
			if err != nil {
				return
			}
			reply := map[string]string{"SMEMBERS": "*0", "PING": cmp.Or(ping, "+PONG")}[command[0]]
			if command[0] == "INFO" {
				reply = infos[min(int(asked.Add(1)), len(infos))-1]
			}
			if reply == "" {
				return
			}
			_, _ = io.WriteString(conn, reply+"\r\n")
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	r := Open(broker.Settings{Engine: "rq", Addresses: testkit.Must(broker.ParseURL("redis://" + listener.Addr().String()))})
	t.Cleanup(r.Close)
	return r
}

func TestInfoShowsWhetherRedisTakesTasks(t *testing.T) {
	t.Parallel()
	const (
		unsaved = "used_memory:1 rdb_last_bgsave_status:err"
		replica = "used_memory:1 role:slave slave_read_only:1"
		evicts  = "used_memory:101 maxmemory:100 maxmemory_policy:volatile-lru"
	)
	full := infoReply("used_memory:101 maxmemory:100 maxmemory_policy:noeviction")
	for name, c := range map[string]struct {
		ping  string
		infos []string
		want  string // of two reads
	}{
		"it gets room":         {"", []string{full, infoReply("used_memory:101 maxmemory:0 errorstat_OOM:count=0")}, "full accepted"},
		"it evicts":            {"", []string{infoReply(evicts), infoReply(evicts + " evicted_keys:5")}, "nearly_full accepted"},
		"nothing to evict":     {"", []string{infoReply(evicts + " errorstat_OOM:count=1"), infoReply(evicts + " errorstat_OOM:count=2")}, "nearly_full full"},
		"a save has failed":    {"-MISCONF", []string{infoReply(unsaved), infoReply("used_memory:1")}, "unsaved accepted"},
		"that stops nothing":   {"+PONG", []string{infoReply(unsaved)}, "accepted accepted"},
		"PING is forbidden":    {"-NOPERM", []string{infoReply(unsaved), infoReply(unsaved + " errorstat_MISCONF:count=1")}, "accepted unsaved"},
		"a replica":            {"", []string{infoReply(replica), infoReply(replica + " errorstat_READONLY:count=1")}, "accepted read_only"},
		"INFO is forbidden":    {"", []string{"-NOPERM", full}, " "},
		"a proxy hangs up":     {"", []string{"", full}, " "},
		"a connection is lost": {"", []string{full, "", full}, "full full"},
	} {
		r := openWithInfo(t, c.ping, c.infos)
		first := r.Read(t.Context(), nil)
		second := r.Read(t.Context(), nil)
		if string(first.Writes+" "+second.Writes) != c.want || first.Error+second.Error != "" {
			t.Errorf("%s: %+v, then %+v; want %q", name, first, second, c.want)
		}
	}
}

func TestAMissingPermissionIsNamed(t *testing.T) {
	t.Parallel()
	healthy := infoReply("used_memory:1")
	for want, r := range map[string]broker.Reader{
		withoutInfo:   openWithInfo(t, "", []string{"-NOPERM"}),
		withoutPing:   openWithInfo(t, "-NOPERM", []string{healthy}),
		"key prefix.": openWithInfo(t, "", []string{healthy}),
	} {
		for range 2 {
			if got := r.Read(t.Context(), nil); !strings.HasSuffix(got.Warning, want) || got.WritesArePartial != (want == withoutPing) {
				t.Errorf("%+v, want the warning %q", got, want)
			}
		}
	}
}

func TestOnlyTheSubscribersOfTheDatabaseAreCounted(t *testing.T) {
	t.Parallel()
	const clients = `id=3 addr=127.0.0.1:49246 name= age=22 idle=9 flags=P db=0 sub=0 psub=1 cmd=psubscribe user=signalbox
id=4 addr=127.0.0.1:49262 name= age=22 idle=9 flags=P db=1 sub=3 psub=0 cmd=subscribe user=default
id=5 addr=127.0.0.1:49264 name= age=22 idle=1 flags=P db=1 sub=0 psub=1 cmd=psubscribe user=default
id=8 addr=127.0.0.1:49274 name= age=20 idle=20 flags=P db=10 sub=0 psub=2 cmd=psubscribe user=default
`
	for database, want := range map[string]int64{"0": 0, "1": 1, "2": 0, "10": 1} {
		if got := countSubscribers(clients, database); got != want {
			t.Errorf("database %s has %d, want %d", database, got, want)
		}
	}
}
