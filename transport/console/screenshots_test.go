package console_test

import (
	"cmp"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/console"
)

// TestScreenshots is `make screenshots`. The Makefile explains its variables.
func TestScreenshots(t *testing.T) {
	directory := os.Getenv("SIGNALBOX_SCREENSHOTS")
	if directory == "" {
		t.Skip("run by make screenshots")
	}
	shop := sample.StartWithHistory(t)
	shop.Fill(cmp.Or(os.Getenv("DATA"), "full"))
	base := shop.URL + console.Prefix
	if os.Getenv("SERVE") != "" {
		t.Logf("serving until interrupted (pid %d)\n%s/\nAPI key: %s\nperson: %s, %q\n--data-dir %s",
			os.Getpid(), base, shop.Key("admin"), sample.AdaEmail, sample.Password, shop.DataDir)
		ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		<-ctx.Done()
		return
	}

	member := browser.Enter(t, shop, base, nil, cmp.Or(os.Getenv("ROLE"), browser.Roles(shop)[0]))
	visits := []map[string]any{{"cookies": member.Cookies(), "pages": pagesToPicture(t, member)}}
	if !strings.HasPrefix(os.Getenv("PAGES"), "/") {
		visits = append(visits, map[string]any{"pages": pagesToPicture(t, browser.Enter(t, shop, base, nil, "stranger"))})
	}
	browser.Run(t, "screenshots.js", map[string]any{"base": base, "visits": visits, "directory": directory,
		"widths":  strings.Fields(cmp.Or(os.Getenv("WIDTHS"), "390 1280 1920")),
		"schemes": strings.Fields(cmp.Or(os.Getenv("SCHEMES"), "light dark"))}, nil)
}

// pagesToPicture returns the paths that PAGES asks for, by the names of their pictures.
func pagesToPicture(t *testing.T, v *browser.Visitor) map[string]string {
	wanted := os.Getenv("PAGES")
	if strings.HasPrefix(wanted, "/") {
		var pages []*browser.Page
		for path := range strings.FieldsSeq(wanted) {
			pages = append(pages, v.Get(path))
		}
		return browser.Distinct(pages, (*browser.Page).Name)
	}
	pattern, err := regexp.Compile(wanted)
	if err != nil {
		t.Fatalf("PAGES: %v", err)
	}
	v.Thorough = true
	paths := browser.Distinct(v.Tour(), (*browser.Page).Name)
	maps.DeleteFunc(paths, func(name, _ string) bool { return !pattern.MatchString(name) })
	return paths
}
