package console_test

import (
	"slices"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

// TestEveryPageForEveryRole follows all links that each kind of visitor is shown. browser.Faults has the rules.
func TestEveryPageForEveryRole(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	for _, c := range []struct{ data, prefix string }{{"empty", "/signalbox"}, {"full", ""}, {"hostile", "/signalbox"}} {
		t.Run(c.data, func(t *testing.T) {
			t.Parallel()
			s, shop := sample.Start(t, appliancetest.WithConfig(func(cfg *config.Config) {
				if c.prefix != "" {
					cfg.Server.PublicURL = "http://localhost" + c.prefix
				}
			}))
			shop.Fill(c.data)
			if c.data != "empty" {
				shop.Call("POST", "/projects/default/brokers", shape.SetBroker{Engine: "rq", URL: "unix://" + s.Config.DataDir + "/absent.sock"}, nil)
				shop.Call("POST", "/backups", nil, nil)
				leaveOrders(t, s)
			}
			var all []*browser.Page
			roles := browser.Roles(shop)
			// Who sees what shows in the full shop. For each change, the others are toured by who sees most and who sees least.
			everyRole := c.data == "full" || sweep.IsLong()
			if !everyRole {
				roles = []string{roles[0], "viewer", "stranger"}
			}
			for i, role := range roles {
				v := browser.Enter(t, shop, s.URL()+c.prefix+console.Prefix, nil, role)
				v.Thorough = i == 0
				pages := v.Tour()
				t.Logf("%s: %d pages", role, len(pages))
				all = append(all, pages...)
			}
			for _, fault := range browser.Faults(all) {
				t.Error(fault)
			}
			missed := slices.DeleteFunc(browser.Unvisited(all), isHeldPage) // only a restored server leads there: see TestHeldWorkIsRunAndSkipped
			missed = slices.DeleteFunc(missed, func(page string) bool { return slices.Contains(pagesOfOtherTrouble, page) })
			missed = slices.DeleteFunc(missed, needsBridge)
			if everyRole && c.data != "empty" && len(missed) > 0 {
				t.Errorf("nothing leads to %q: link them, or add what they show to the sample shop", missed)
			}
		})
	}
}

// pagesOfOtherTrouble are linked only during trouble that the sample shop may not have. Each has a test of its own.
var pagesOfOtherTrouble = []string{"/p/{slug}/bulk-retries/{id}/retry", "/copies/dismiss", "/copies/{key}/accept", "/system/pruning",
	"/system/review", "/folders/changes", "/folders/download", "/folders/files", "/folders/restore", "/folders/search", "/folders/versions",
	"/folders/{id}/settings", "/folders/{id}/large-change", "/folders/{id}/large-change/approve", "/restores/{id}", "/restores/{id}/undo"}
