package brokerread

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/agent/broker"
	"signalbox/appliance/agent/task"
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
func openLists(t *testing.T, lists map[string][]string) broker.Reader {
	return openChangingLists(t, &sync.Mutex{}, lists)
}

func openChangingLists(t *testing.T, mu *sync.Mutex, lists map[string][]string) broker.Reader {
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
			switch command[0] {
			case "LLEN":
				reply = fmt.Sprintf(":%d\r\n", len(list))
			case "LRANGE":
				reply = arrayOf(list[max(len(list)+testkit.Must(strconv.Atoi(command[2])), 0):]...)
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
	got := openLists(t, nil).Read(t.Context(), []string{"mail"}).Reserved
	if want := (task.ReservedTask{TaskID: "held", Name: "mail.send", Queue: "mail"}); len(got) != 1 || got[0] != want {
		t.Errorf("reserved: %+v", got)
	}
}

// messages makes a list whose next task has the number 1.
func messages(prefix string, n int, headers string) (list []string) {
	for ; n > 0; n-- {
		list = append(list, fmt.Sprintf(`{"headers":{"id":"%s%d"%s}}`, prefix, n, headers))
	}
	return list
}

func TestAListingHasTheFrontOfEachPriority(t *testing.T) {
	t.Parallel()
	r := openLists(t, map[string][]string{
		"mail":                        messages("new", 500, ""),
		"mail" + usualSeparator + "3": messages("returned", 500, `,"redelivered":true`),
		"mail" + usualSeparator + "9": {`{"headers":{},"properties":{"correlation_id":"protocol 1"}}`, "no JSON"},
	})
	r.Read(t.Context(), []string{"mail"})
	l := r.List(t.Context())
	for id, want := range map[string]bool{"new1": true, "new201": true, "new202": false, "returned1": true, "protocol 1": true, "held": true} {
		if slices.Contains(l.TaskIDs, id) != want {
			t.Errorf("%s is listed: %v", id, !want)
		}
	}
	if want := []task.Cut{{Queue: "mail", TaskID: "new201"}, {Queue: "mail"}}; !slices.Equal(l.Cuts, want) {
		t.Errorf("cut at %v, want %v", l.Cuts, want)
	}
}

func TestAListingReadsFewerOfLargeMessages(t *testing.T) {
	t.Parallel()
	r := openLists(t, map[string][]string{"mail": messages("t", 180, `,"argsrepr":"`+strings.Repeat("x", 200<<10)+`"`)})
	for _, wantListing := range []bool{false, true} {
		if reading := r.Read(t.Context(), []string{"mail"}); reading.Error != "" {
			t.Fatal(reading.Error)
		}
		if l := r.List(t.Context()); (l != nil) != wantListing {
			t.Errorf("has a listing: %v", !wantListing)
		}
	}
}

func TestAQueueIsStillCountedAfterFlushAll(t *testing.T) {
	var mu sync.Mutex
	lists := map[string][]string{"mail": {"{}"}}
	r := openChangingLists(t, &mu, lists)
	r.Read(t.Context(), []string{"mail", "elsewhere"})
	mu.Lock()
	clear(lists)
	mu.Unlock()
	counts := r.Read(t.Context(), []string{"mail", "elsewhere"}).Counts
	if len(counts) != 1 || counts[0].Queue != "mail" || counts[0].Waiting != 0 {
		t.Errorf("%+v", counts)
	}
}
