package attention

import "time"

// standstillAfter is the gap between two turns of the watcher that shows that the server has stood still.
const standstillAfter = 45 * time.Second

// standstill notices when the server has been suspended or starved. Its peers look offline then, and get the grace period to come back.
type standstill struct {
	began            time.Time
	turnAt, realTurn time.Duration // of the last turn: by Clock.Elapsed, and since began
	endedAt          time.Duration // by Clock.Elapsed; 0: never
}

// notice is called at each turn. It asks the system's clock too, because a test's clock jumps while the server runs well.
func (s *standstill) notice(elapsed, sinceBegan time.Duration) {
	if elapsed-s.turnAt >= standstillAfter && sinceBegan-s.realTurn >= standstillAfter {
		s.endedAt = elapsed
	}
	s.turnAt, s.realTurn = elapsed, sinceBegan
}
