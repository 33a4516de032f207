package brokerread

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/appliancetest/testkit"
)

func arrayOf(items ...string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "*%d\r\n", len(items))
	for _, item := range items {
		fmt.Fprintf(&text, "$%d\r\n%s\r\n", len(item), item)
	}
	return text.String()
}

// openLists reads a Redis with the lists, in which a worker holds the task "held".
func openLists(t *testing.T, mu *sync.Mutex, lists map[string][]string) broker.Reader {
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	serve := func(conn net.Conn) {
		defer conn.Close()
		for in := redis.NewConn(conn, 0, 0); ; {
			command, err := redis.Strings(in.Receive())
			if err != nil {
				return
			}
			reply := map[string]string{"SCAN": "*2\r\n+0\r\n*0\r\n", "SMEMBERS": arrayOf(), "HLEN": ":1\r\n", "INFO": "-NOPERM\r\n",
				"HSCAN": "*2\r\n+0\r\n" + arrayOf("tag", `[{"headers":{"id":"held","task":"mail.send"}},"","mail"]`)}[command[0]]
			mu.Lock()
			list := lists[command[1]]
			mu.Unlock()
			if command[0] == "LLEN" {
				reply = fmt.Sprintf(":%d\r\n", len(list))
			}
			_, _ = io.WriteString(conn, reply)
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	r := Open(broker.Settings{Engine: broker.Celery, Addresses: testkit.Must(broker.ParseURL("redis://" + listener.Addr().String()))})
	t.Cleanup(r.Close)
	return r
}

func TestAReadingNamesTheReservedTasks(t *testing.T) {
	got := openLists(t, &sync.Mutex{}, nil).Read(t.Context(), []string{"mail"}).Unacked
	if !slices.Equal(got, []string{"held"}) {
		t.Errorf("reserved: %+v", got)
	}
}

func TestAQueueIsStillCountedAfterFlushAll(t *testing.T) {
	var mu sync.Mutex
	lists := map[string][]string{"mail": {"{}"}}
	r := openLists(t, &mu, lists)
	r.Read(t.Context(), []string{"mail", "elsewhere"})
	mu.Lock()
	clear(lists)
	mu.Unlock()
	counts := r.Read(t.Context(), []string{"mail", "elsewhere"}).Counts
	if len(counts) != 1 || counts[0].Queue != "mail" || counts[0].Waiting != 0 {
		t.Errorf("%+v", counts)
	}
}
