package console_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

func TestALargeChangeIsApproved(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	put := func(text string) {
		for i := range 11 {
			r.nas.Put(appliancetest.ContentRoot, fmt.Sprint("notes/", i), fmt.Append(nil, text, i))
		}
	}
	copied := func() string {
		got, _ := os.ReadFile(r.attic.Path(appliancetest.ContentRoot, "notes/0"))
		return string(got)
	}
	put("first")
	policy := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.all", "true", "rule.on", r.attic.ID.String(),
		"rule.copies", "1", "rule.refresh", "true", "rule.refresh_limit_percent", "1").shows("up to 1%")
	r.post(policy.path+"/enable", "revision", "1")
	r.until(policy.path, "Done 1")

	put("second")
	r.s.Eventually("the hold", func() bool { return strings.Contains(r.post(policy.path+"/dry-run").text(), "waits for your approval") })
	held := r.get(policy.path)
	r.get(held.leads("Restore…")).shows("The preview changes no file")
	ask := r.get(held.leads("Review the change")).shows("11 of 13 files replaced or removed").leads("Keep the change…")
	if r.get(ask).shows("can expire"); copied() != "first0" {
		t.Errorf("the copy has %q before the approval", copied())
	}
	r.post(ask).shows("Approved")
	r.s.Eventually("the copy to follow", func() bool { return copied() == "second0" })
}
