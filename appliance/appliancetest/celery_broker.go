package appliancetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest/testkit"
)

// CeleryBroker is an empty Redis that carries Celery's events.
type CeleryBroker struct {
	Info atomic.Value // the text of its reply to INFO; "" denies that command
	// Refuses makes it deny subscriptions, as Redis does to a user without that permission.
	Refuses atomic.Bool
	// HasQueue declares the queue celery, which holds Depth tasks.
	HasQueue atomic.Bool
	Depth    atomic.Int64
	// IsDown makes it close each connection at its next command.
	IsDown atomic.Bool

	reportStream

	server      *Server
	mu          sync.Mutex // of all writes to connections
	subscribers map[net.Conn]bool
	clock       int
}

// ListenToCelery connects the default project to a new broker, with its events.
func (s *Server) ListenToCelery() *CeleryBroker {
	s.t.Helper()
	return s.ListenToCeleryIn("default")
}

// ListenToCeleryIn is ListenToCelery for any project.
func (s *Server) ListenToCeleryIn(project string) *CeleryBroker {
	s.t.Helper()
	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	s.t.Cleanup(func() { listener.Close() })
	b := &CeleryBroker{server: s, subscribers: map[net.Conn]bool{},
		reportStream: reportStream{entries: map[int]string{}, added: make(chan struct{}), reply: ":1", testEnded: s.t.Context().Done()}}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go b.serve(conn)
		}
	}()
	s.Do("POST", "/projects/"+project+"/brokers", map[string]any{"url": "redis://" + listener.Addr().String(), "events": true}, http.StatusOK, nil)
	return b
}

func (b *CeleryBroker) serve(conn net.Conn) {
	defer conn.Close()
	replies := map[string]string{"SCAN": "*2\r\n+0\r\n*0", "SMEMBERS": "*0", "LLEN": ":0", "HLEN": ":0", "PING": "+PONG", "CLIENT": "-NOPERM",
		"PSUBSCRIBE": "*3\r\n+psubscribe\r\n+*\r\n:1"}
	for in := redis.NewConn(conn, 0, 0); ; {
		command, err := redis.Strings(in.Receive())
		if err != nil || b.IsDown.Load() {
			return
		}
		reply := cmp.Or(replies[command[0]], b.answer(command), "-NOPERM")
		if command[0] == "SMEMBERS" && command[1] == "_kombu.binding.celery" && b.HasQueue.Load() {
			reply = "*1\r\n+celery\x06\x16\x06\x16celery"
		}
		if command[0] == "LLEN" && command[1] == "celery" {
			reply = fmt.Sprint(":", b.Depth.Load())
		}
		if command[0] == "INFO" {
			reply = b.infoReply()
		}
		b.mu.Lock()
		if command[0] == "PSUBSCRIBE" && b.Refuses.Load() {
			reply = "-NOPERM"
		} else if command[0] == "PSUBSCRIBE" {
			b.subscribers[conn] = true
		}
		_, _ = io.WriteString(conn, reply+"\r\n")
		b.mu.Unlock()
	}
}

func (b *CeleryBroker) infoReply() string {
	text, isSet := b.Info.Load().(string)
	switch {
	case !isSet:
		text = "used_memory:1"
	case text == "":
		return "-NOPERM"
	}
	return fmt.Sprintf("$%d\r\n%s", len(text), text)
}

// Publish sends an event of a worker, dated by the server's clock.
func (b *CeleryBroker) Publish(worker, kind string, fields map[string]any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clock++
	event := map[string]any{"type": kind, "hostname": worker, "pid": 1, "clock": b.clock, "timestamp": float64(b.server.Now().UnixMicro()) / 1e6}
	maps.Copy(event, fields)
	message := testkit.Must(json.Marshal(map[string]any{"body": testkit.Must(json.Marshal(event)), "content-type": "application/json",
		"properties": map[string]string{"body_encoding": "base64"}}))
	b.send(string(message))
}

// PublishRaw sends a message as it is.
func (b *CeleryBroker) PublishRaw(message string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.send(message)
}

func (b *CeleryBroker) send(message string) {
	for conn := range b.subscribers {
		_, _ = fmt.Fprintf(conn, "*4\r\n+pmessage\r\n+*\r\n+/0.celeryev/event\r\n$%d\r\n%s\r\n", len(message), message)
	}
}
