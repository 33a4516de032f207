package transport

import "testing"

func TestQuotaForgetsPeersThatHoldNothing(t *testing.T) {
	q := NewQuota(3, 2)
	var given []func()
	for _, peer := range []string{"a", "a", "b"} {
		done, ok := q.Take(peer, 1)
		if !ok {
			t.Fatalf("%s is refused", peer)
		}
		given = append(given, done)
	}
	for _, done := range given {
		done()
	}
	if q.total != 0 || len(q.held) != 0 {
		t.Errorf("left: %d, of %d peers", q.total, len(q.held))
	}
}
