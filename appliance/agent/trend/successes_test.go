package trend

import (
	"math/rand/v2"
	"testing"
	"time"

	"signalbox/store"
)

func TestSuccessesAreCountedToTheMinute(t *testing.T) {
	t.Parallel()
	g, random := newRig(t), rand.New(rand.NewPCG(3, 4))
	sometime := func() time.Time { return now.Add(-time.Duration(random.Int64N(int64(23 * time.Hour)))) }
	var succeeded []time.Time
	for _, folded := range []bool{true, false} {
		g.count(1, func(j *Journal) {
			for range 500 {
				succeeded = append(succeeded, sometime())
				j.Ended(Attempt{At: succeeded[len(succeeded)-1], Outcome: Succeeded, Task: "mail"})
				j.Ended(Attempt{At: sometime(), Outcome: Failed, Task: "mail"})
				j.Ended(Attempt{At: sometime(), Outcome: Succeeded, Task: "other"})
			}
		})
		if folded {
			g.fold()
		}
	}
	g.must(nil, g.st.View(t.Context(), func(tx store.Reader) error {
		s, err := ReadSuccesses(tx, 1, now.Add(-day))
		for i := 0; i < 300 && err == nil; i++ {
			from, until := sometime(), sometime()
			var got, want int64
			for _, at := range succeeded {
				if minute := at.Truncate(time.Minute); minute.After(from) && !minute.Add(time.Minute).After(until) {
					want++
				}
			}
			if got, err = s.Between("mail", from, until); got != want {
				t.Errorf("%d successes from %s until %s, want %d", got, from, until, want)
			}
		}
		return err
	}))
}
