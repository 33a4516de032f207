package agentconn

import (
	"slices"
	"time"

	"signalbox/transport/agentwire"
)

// maxSpent is how many departed sessions of one agent are remembered one by one.
const maxSpent = 256

// spentFrames remembers what the departed sessions of an agent accepted, until those frames are too old to verify. The agent
// chooses the nonce, so a session can be opened again under it, and the old signatures are valid there.
type spentFrames struct {
	sessions []spentSession // oldest first
	// overflow covers the sessions that did not fit, and holds for every nonce. That may turn away a new worker with a slow
	// clock for two minutes, but it never lets a frame in twice.
	overflow agentwire.Accepted
}

type spentSession struct {
	nonce    string
	accepted agentwire.Accepted
}

func (s *spentFrames) add(nonce string, accepted agentwire.Accepted) {
	if accepted.Seq == 0 {
		return
	}
	if len(s.sessions) == maxSpent {
		s.overflow = s.overflow.Join(s.sessions[0].accepted)
		s.sessions = slices.Delete(s.sessions, 0, 1)
	}
	s.sessions = append(s.sessions, spentSession{nonce, accepted})
}

// take hands what is known of the nonce to its new session, which gives it back when it departs.
func (s *spentFrames) take(nonce string) agentwire.Accepted {
	accepted := s.overflow
	if i := slices.IndexFunc(s.sessions, func(e spentSession) bool { return e.nonce == nonce }); i >= 0 {
		accepted = accepted.Join(s.sessions[i].accepted)
		s.sessions = slices.Delete(s.sessions, i, i+1)
	}
	return accepted
}

func (s *spentFrames) expire(now time.Time) {
	s.sessions = slices.DeleteFunc(s.sessions, func(e spentSession) bool { return e.accepted.Expired(now) })
	if s.overflow.Expired(now) {
		s.overflow = agentwire.Accepted{}
	}
}

func (s *spentFrames) empty() bool { return len(s.sessions) == 0 && s.overflow.Seq == 0 }
