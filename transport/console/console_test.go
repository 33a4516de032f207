package console_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestPagesAndAssets(t *testing.T) {
	t.Parallel()
	v := signedIn(t, appliancetest.Start(t), "viewer")
	now := v.get("").shows("signalbox status")
	if policy := now.header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("the policy is %q", policy)
	}
	if !strings.Contains(now.html, "/console/p/default/tasks") || strings.Contains(now.html, "/console/audit") {
		t.Error("the side bar does not fit a viewer")
	}
	sheet := v.get(regexp.MustCompile(`/asset/console\.\w{12}\.css`).FindString(now.html)).shows()
	if got := sheet.header.Get("Cache-Control"); !strings.Contains(got, "immutable") {
		t.Errorf("the style sheet has Cache-Control %q", got)
	}
	v.get("/nothing").is(http.StatusNotFound, "There is no such page.")
	v.get("/?name=%ff").is(http.StatusUnprocessableEntity, "name: must be UTF-8 text")

	v.get("/../").shows("signalbox status")
	v.header.Set("Accept", "*/*")
	v.get("/../").is(http.StatusNotFound, `"no such path"`)
}
