package server

import (
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/notify"
	"signalbox/appliance/room/question"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
	"signalbox/transport/console"
)

// buildQuestions returns what ends the waits of agents, which would otherwise delay a stop of the server.
func (p *rooms) buildQuestions() (endWaits func()) {
	stopping := make(chan struct{})
	p.questions = &question.Service{Store: p.db, Epoch: p.db.Epoch(), Audit: p.auditLog, Hub: p.hub, Clock: p.clock, Timeline: p.timeline,
		Redactor: p.redactor, RoomsURL: p.cfg.Server.PublicURL + console.Prefix + "/rooms/", Stopping: stopping, Notify: p.notifyApprover}
	p.timeline.UseQuestions(p.questions)
	return sync.OnceFunc(func() { close(stopping) })
}

func (p *rooms) notifyApprover(tx *store.Tx, approver uuid.UUID, q *question.Question) error {
	return p.notifications.service.NotifyUser(tx, approver, notify.RoomMessage{Reason: notify.Proposed, ID: q.ID, RoomID: q.Room.ID,
		ThreadID: q.ThreadID, Anchor: timeline.Anchor(q.ThreadID, q.Position), Room: q.Room.Name, Sender: q.AgentName, Series: q.ID})
}
