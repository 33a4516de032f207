package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

func TestADiskThatRansomwareReachedIsNotRestoredFrom(t *testing.T) {
	const encrypt = `find . -type f | while read -r f; do head -c 3000 /dev/urandom > "$f.enc"; rm "$f"; done`
	r, s, _ := withTwoDestinations(t, `mkdir book small; for i in $(seq 12); do seq $i 300 > book/c$i.txt; done
		seq 301 > small/a.txt; seq 302 > small/b.txt; seq 303 > loose.txt`)
	usb := r.to
	r.awaitOrigins(anyOrigin, "book", "loose.txt", "small")
	want := originalRoot(t, s.path)
	r.passes(5 * time.Second)
	before := shape.At(r.clock.Now())
	r.passes(5 * time.Second)

	s.Stop()
	usb.Stop()
	s.shell(t, encrypt+"; cd "+usb.path+"; "+encrypt)
	_, err := daemonhost.Accept(s.Config, s.dir.RootID(), true)
	must(t, err)
	_, err = daemonhost.Accept(usb.Config, daemonconfig.DestinationID, true)
	must(t, err)
	s.Start()
	usb.Start()
	r.Eventually("the comparisons", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM meta WHERE key LIKE 'archive_changed:%'`) == 2
	})
	r.Eventually("the reason of the hold", func() bool {
		var plan fields
		r.Do("POST", "/archive/policies/desk.docs/dry-run", nil, 200, &plan)
		return strings.Contains(fmt.Sprint(plan), "may have been encrypted; also, the source's root was accepted anew")
	})
	r.idle()
	request := shape.NewRestore{Path: s.path, AsOf: before, Delete: true}
	if text := r.restoreWarnings(request); !strings.Contains(text, "the copy of book at desk.usb was changed outside Signalbox") {
		t.Errorf("the preview warns: %s", text)
	}
	r.restoreDirectory(request)
	sameRoot(t, s.path, want)

	// The repaired disk still has the encrypted files, and its own record of the past is gone.
	r.Eventually("the repair", func() bool {
		var list []shape.Folder
		r.passes(20 * time.Second)
		r.Do("POST", "/archive/folders/check", nil, 200, &list)
		if strings.Contains(list[1].Reason, "restore it") {
			t.Fatal(list[1].Reason)
		}
		return list[0].State == "safe" && list[1].State == "safe"
	})
	r.idle()
	for _, policy := range []string{"desk.docs", "desk.docs-2"} { // or they would pass the deletions on
		r.Do("POST", "/archive/policies/"+policy+"/disable", fields{}, 200, nil)
	}
	for _, request := range []shape.NewRestore{request, {Path: s.path}} {
		s.shell(t, `rm book/c1.txt small/a.txt`)
		r.restoreDirectory(request)
		sameRoot(t, s.path, want, "--omit-dir-times")
	}
}
