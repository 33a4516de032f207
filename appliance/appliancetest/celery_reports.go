package appliancetest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
)

// reportStream is the part of a CeleryBroker that an exact retry uses: the Python module's reports, and the lists of tasks.
type reportStream struct {
	mu        sync.Mutex
	entries   map[int]string
	lastID    int
	added     chan struct{}
	testEnded <-chan struct{}
	pushed    [][2]string
	reply     string
}

// Control lets the server write to the default project's broker.
func (b *CeleryBroker) Control() *CeleryBroker {
	b.server.t.Helper()
	b.server.Do("POST", "/projects/default/brokers", map[string]any{"control": true}, http.StatusOK, nil)
	return b
}

// FailureReport is what the Python module reports of a task in the queue mail, changed by fields. Its body is the task's id.
func (b *CeleryBroker) FailureReport(worker, taskID string, fields map[string]any) string {
	report := map[string]any{"version": 1, "id": uuid.NewString(), "type": "failure", "at": float64(b.server.Now().UnixMicro()) / 1e6,
		"worker": worker, "pid": 1, "task_id": taskID, "name": "tasks.mail", "args": "('" + taskID + "-1',)", "kwargs": "{}", "queue": "mail",
		"route": "mail", "exception": "ValueError('down')", "traceback": "ValueError: down", "first": true,
		"message": map[string]any{"body": []byte(taskID), "content_type": "application/json", "content_encoding": "utf-8", "list": "mail:3",
			"headers": map[string]any{"id": taskID, "tenant": "hunter2"}, "properties": map[string]any{"priority": 3}, "routing_key": "mail"}}
	maps.Copy(report, fields)
	return string(testkit.Must(json.Marshal(report)))
}

// Report queues reports, and returns when the server has taken them.
func (b *CeleryBroker) Report(texts ...string) {
	b.server.t.Helper()
	b.QueueReports(texts...)
	b.server.Eventually("the server takes the reports", func() bool { return b.WaitingReports() == 0 })
}

// QueueReports does not wait.
func (s *reportStream) QueueReports(texts ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, text := range texts {
		s.lastID++
		s.entries[s.lastID] = text
	}
	close(s.added)
	s.added = make(chan struct{})
}

// WaitingReports counts those that the server has not deleted.
func (s *reportStream) WaitingReports() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

// Pushed returns the list and the message of each task that the server has sent.
func (s *reportStream) Pushed() [][2]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.pushed)
}

// AnswerPushes sets the reply to further tasks, in Redis's protocol. An error reply keeps them out of Pushed.
func (s *reportStream) AnswerPushes(reply string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reply = reply
}

// answer returns "" for a command that is not its own.
func (s *reportStream) answer(command []string) (reply string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch command[0] {
	case "XREAD":
		return s.read()
	case "XDEL":
		for _, id := range command[2:] {
			delete(s.entries, testkit.Must(strconv.Atoi(id)))
		}
		return ":1"
	case "LPUSH":
		if s.reply[0] != '-' {
			s.pushed = append(s.pushed, [2]string{command[1], command[2]})
		}
		return s.reply
	}
	return ""
}

func (s *reportStream) read() string {
	if added := s.added; len(s.entries) == 0 {
		s.mu.Unlock()
		select {
		case <-added:
		case <-s.testEnded:
		case <-time.After(time.Second):
		}
		s.mu.Lock()
	}
	if len(s.entries) == 0 {
		return "*-1"
	}
	reply := fmt.Sprintf("*1\r\n*2\r\n+reports\r\n*%d", len(s.entries))
	for _, id := range slices.Sorted(maps.Keys(s.entries)) {
		reply += fmt.Sprintf("\r\n*2\r\n+%d\r\n*2\r\n+report\r\n$%d\r\n%s", id, len(s.entries[id]), s.entries[id])
	}
	return reply
}
