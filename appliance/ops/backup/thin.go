package backup

import (
	"maps"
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
// An abandoned backup never takes the place of another, and goes first when room is short.
func (k Keep) Thin(made File, others []File, spare int64) (drop []File, early int) {
	current := slices.DeleteFunc(slices.Clone(others), func(f File) bool { return f.Abandoned })
	wanted := k.byAge(made, others)
	maps.Copy(wanted, k.byAge(made, current))
	var kept, abandoned []File
	taken := made.Size
	for _, f := range others {
		switch {
		case !wanted[f]:
			drop, spare = append(drop, f), spare+f.Size
		case f.Abandoned:
			abandoned, taken = append(abandoned, f), taken+f.Size
		default:
			kept, taken = append(kept, f), taken+f.Size
		}
	}
	for _, f := range slices.Backward(slices.Concat(kept, abandoned)) {
		if taken <= spare {
			break
		}
		drop, taken, spare = append(drop, f), taken-f.Size, spare+f.Size
		early++
	}
	return drop, early
}

// byAge says which of the others stay.
func (k Keep) byAge(made File, others []File) map[File]bool {
	periods := []struct {
		left int
		of   func(time.Time) [2]int
	}{
		{k.Daily, func(t time.Time) [2]int { return [2]int{t.Year(), t.YearDay()} }},
		{k.Weekly, func(t time.Time) [2]int { year, week := t.ISOWeek(); return [2]int{year, week} }},
		{k.Monthly, func(t time.Time) [2]int { return [2]int{t.Year(), int(t.Month())} }},
	}
	wanted := map[File]bool{}
	recent, newer := keptRecent-1, made.At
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
		wanted[f] = keep
	}
	return wanted
}

// Expired is the rule of the schedule for a place that has no limit of space.
func (k Keep) Expired(made File, others []File) []File {
	drop, _ := k.Thin(made, thinnable(others, made.Mark), 1<<62)
	return drop
}

// thinnable picks, from a list that is newest first, the backups that the schedule with this mark may remove: none of
// another server. The last backup of each of its former databases stays, so that a server whose database was lost or restored
// cannot thin out the one that is needed. If that one is abandoned, so does the last that is not.
func thinnable(files []File, mark Mark) (own []File) {
	seen, seenCurrent := map[string]bool{mark.Epoch: true}, map[string]bool{mark.Epoch: true}
	for _, f := range files {
		if !mark.owns(f.Mark) {
			continue
		}
		if seenCurrent[f.Epoch] || f.Abandoned && seen[f.Epoch] {
			own = append(own, f)
		}
		seen[f.Epoch] = true
		seenCurrent[f.Epoch] = seenCurrent[f.Epoch] || !f.Abandoned
	}
	return own
}
