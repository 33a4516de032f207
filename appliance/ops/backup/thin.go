package backup

import (
	"slices"
	"time"
)

// keptRecent is how many backups of the last 24 hours stay, for schedules that run several times a day.
const keptRecent = 24

// Keep says of how many days, weeks and months (UTC) the last backup stays. Only those count that have a backup, so neither
// a server that was off nor a clock that jumps ahead makes any of them look expired.
type Keep struct{ Daily, Weekly, Monthly int }

// Thin returns the backups that may go now that made is there. others are newest first, and spare is the disk's free bytes
// beyond its reserve.
//
// Backups dated after made are not judged by age: one of the two clocks was wrong. After that the oldest go until what is
// left takes no more than it leaves spare, so that backups never have more than half of the room. early counts those.
func (k Keep) Thin(made File, others []File, spare int64) (drop []File, early int) {
	periods := []struct {
		left int
		of   func(time.Time) [2]int
	}{
		{k.Daily, func(t time.Time) [2]int { return [2]int{t.Year(), t.YearDay()} }},
		{k.Weekly, func(t time.Time) [2]int { year, week := t.ISOWeek(); return [2]int{year, week} }},
		{k.Monthly, func(t time.Time) [2]int { return [2]int{t.Year(), int(t.Month())} }},
	}
	var kept []File
	taken, recent, newer := made.Size, keptRecent-1, made.At
	for _, f := range others {
		keep := f.At.After(made.At)
		if !keep {
			for i := range periods {
				if p := &periods[i]; p.of(f.At) != p.of(newer) {
					p.left-- // the period of the newer one is over
					keep = keep || p.left > 0
				}
			}
			recent--
			keep = keep || recent >= 0 && made.At.Sub(f.At) < 24*time.Hour
			newer = f.At
		}
		if keep {
			kept, taken = append(kept, f), taken+f.Size
		} else {
			drop, spare = append(drop, f), spare+f.Size
		}
	}
	for _, f := range slices.Backward(kept) {
		if taken <= spare {
			break
		}
		drop, taken, spare = append(drop, f), taken-f.Size, spare+f.Size
		early++
	}
	return drop, early
}

// Expired is the rule of the schedule for a place that has no limit of space.
func (k Keep) Expired(made File, others []File) []File {
	drop, _ := k.Thin(made, thinnable(others, made.Mark), 1<<62)
	return drop
}

// thinnable picks, from a list that is newest first, the backups that the schedule with this mark may remove: none of
// another server. The last backup of each of its former databases stays, so that a server whose database was lost or restored
// cannot thin out the one that is needed.
func thinnable(files []File, mark Mark) (own []File) {
	seen := map[string]bool{mark.Epoch: true}
	for _, f := range files {
		if !mark.owns(f.Mark) {
			continue
		}
		if seen[f.Epoch] {
			own = append(own, f)
		}
		seen[f.Epoch] = true
	}
	return own
}
