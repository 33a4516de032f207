package console_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/sim/agentclient"
)

func TestOneSearchBoxFindsIDsNamesWordsAndPastedText(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "operator")
	const dumpID, orderID = "5f0c1b7e-21aa-4c0e-9d11-0a6b3c9e7f42", "77d3e1c0-9b52-4f6a-8c07-e41d2a5b6c98"
	failed := func(id, data string) agentclient.Event {
		return agentclient.Event{ID: uuid.New(), Kind: "task.failed", Engine: "celery", TaskID: id, OccurredAt: time.Now().UTC(), Data: data}
	}
	deploy(t, s, s.Mint("web").Config).report(
		failed(dumpID, `{"exception":"OSError","exception_message":"pg_dump -h db -Fc shop failed","task_name":"ops.nightly_dump"}`),
		failed("second", `{"exception":"OSError","exception_message":"db has no pg_dump; see `+dumpID+`","task_name":"ops.verify_schema"}`),
		failed("third", `{"exception":"HTTPError","exception_message":"404 NOT FOUND for \"`+orderID+`\"","task_name":"shop.fetch_invoice"}`))
	for typed, want := range map[string]string{
		dumpID:                  "nightly_dump",
		dumpID[:8]:              "nightly_dump",
		orderID:                 "fetch_invoice",
		"third":                 "fetch_invoice",
		"ops.verify_schema":     "verify_schema",
		"fetch_inv":             "fetch_invoice",
		"pg_dump -h db":         "nightly_dump",
		"pg_dump -nightly":      "verify_schema",
		"db -Fc shop":           "nightly_dump",
		"404 NOT FOUND":         "fetch_invoice",
		`FOUND for "` + orderID: "fetch_invoice",
	} {
		page := v.get("/p/default/tasks?state=failure&q=" + url.QueryEscape(typed))
		if text := page.text(); !strings.Contains(text, "1 matching task") || !strings.Contains(text, want) {
			t.Errorf("%s does not find only %s:\n%s", typed, want, text)
		}
	}
	v.get("/p/default/tasks?q=").shows("3 tasks").lacks("Name or ID", "Args or result")
	v.get("/p/default/tasks?words=db&search=nightly&containing=x").shows("Name or ID", "Args or result")
}
