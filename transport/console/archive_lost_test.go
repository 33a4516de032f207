package console_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestLostContentIsRestoredOrDismissed(t *testing.T) {
	t.Parallel()
	r := newArchiveRig(t, func(nas, _ *appliancetest.Machine) { nas.Put(appliancetest.ContentRoot, "letters/one", []byte("dear")) })
	listed := func(text string) (p seen) {
		t.Helper()
		r.s.Eventually("the list to show "+text, func() bool {
			r.post("/inventory")
			p = r.get("/copies")
			return strings.Contains(p.text(), text)
		})
		return p
	}
	remove := func(m *appliancetest.Machine, name string) {
		t.Helper()
		if err := os.RemoveAll(m.Path(appliancetest.ContentRoot, name)); err != nil {
			t.Fatal(err)
		}
	}
	listed("letters")
	content := r.get("/copies/holiday")
	ask := content.leads("Copy to another machine")
	wish := []string{"what", r.get(ask).offered("what"), "operation", "move", "copy", "true", "route", r.route}
	r.post(r.until(r.post(ask, wish...).path, "holiday ready").leads("Move…"), "confirm", "holiday").shows()
	listed("nas (in the trash)")

	remove(r.nas, "letters")
	dismiss := listed("1 is lost").leads("Dismiss missing…")
	seenBefore := r.get(dismiss).shows("letters").offered("seen")
	remove(r.attic, "holiday")
	listed("2 are lost")
	r.get(r.get("/").shows("Content is lost").leads("View content")).shows("(gone)")
	r.post(dismiss, "seen", seenBefore).is(http.StatusConflict, "has changed meanwhile")

	r.post(r.get(content.path).shows("can be restored from the trash of nas").leads("Restore…")).shows()
	listed("1 is lost")
	dismiss = r.get("/copies/letters").shows("gone from nas").leads("Dismiss…")
	r.post(dismiss, "seen", r.get(dismiss).offered("seen")).shows("holiday").lacks("letters")
}
