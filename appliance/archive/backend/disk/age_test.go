package disk

import (
	"testing"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
)

func TestKeysOfYoungFilesAreNotTrusted(t *testing.T) {
	t.Parallel()
	at := time.Unix(1000, 5)
	for name, c := range map[string]struct {
		ctime, mtime time.Time
		want         time.Duration
	}{
		"old":           {at.Add(-time.Second), at.Add(-time.Hour), 0},
		"just old":      {at.Add(-tick), at.Add(-tick), 0},
		"young":         {at.Add(-time.Millisecond), at.Add(-time.Hour), tick - time.Millisecond},
		"whole seconds": {time.Unix(999, 0), time.Unix(5, 0), CoarseTick - time.Second - 5},
		"future":        {at.Add(time.Hour), at, time.Hour + tick},
	} {
		k := hashcache.Key{CtimeNS: c.ctime.UnixNano(), MtimeNS: c.mtime.UnixNano()}
		if got := Youth(k, at); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
