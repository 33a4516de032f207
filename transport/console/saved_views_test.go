package console_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestSavedViews(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v, other := signedIn(t, s, "viewer"), signedIn(t, s, "admin")
	save := func(view, name string) seen { return v.post("/views/new?view="+url.QueryEscape(view), "name", name) }
	listed := func(v *visitor, want bool) {
		t.Helper()
		if got := strings.Contains(v.get("/").html, `<div class="saved"><a href="/console/search?q=mail">`); got != want {
			t.Errorf("the view is in the side bar: %t, want %t", got, want)
		}
	}
	save("/console/search?q=mail&cursor=x", hostile).shows("Saved the view")
	save("/console/search?q=mail", hostile).shows("Saved the view")
	save("/console/", hostile).is(http.StatusUnprocessableEntity, "taken")
	save("/console/", strings.Repeat("n", 61)).is(http.StatusUnprocessableEntity, "1 to 60 characters")
	save("/api/v1/status", "outside").is(http.StatusUnprocessableEntity, "a page of the console")
	other.post("/views/remove", "name", hostile)
	s.Restart()
	listed(v, true)
	listed(other, false)

	removed := v.post("/views/remove", "name", hostile).shows("Removed the view")
	listed(v, false)
	v.post(html.UnescapeString(regexp.MustCompile(`formaction="/console([^"]*)">Undo`).FindStringSubmatch(removed.html)[1]))
	listed(v, true)

	v.header.Set("Console-Dialog", "dialog")
	if p := save("/console/", "").is(http.StatusUnprocessableEntity, "Must not be empty"); strings.Contains(p.html, `id="content"`) {
		t.Error("a dialog got the frame of a page")
	}
	for i := range 29 {
		if next := save("/console/", strconv.Itoa(i)).is(http.StatusNoContent).header.Get("Location"); next != "/console/" {
			t.Fatalf("the dialog is led to %q", next)
		}
	}
	save("/console/", "one more").is(http.StatusConflict, "remove one first")
}
