package commands

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestStatusListsWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"degraded":[],"outages_truncated":true,"attention":[
			{"name":"nas","title":"archive daemon 3f2b is offline","next":"signalbox daemons show 3f2b"}]}`)
	}))
	defer server.Close()
	var out strings.Builder
	code := Execute(t.Context(), []string{"status", "--server", server.URL}, cli.Stdio{Out: &out, Err: &out}, cli.Assets{})
	want := regexp.MustCompile(`NEEDS ATTENTION.*\narchive daemon 3f2b is offline +nas +- +signalbox daemons show 3f2b\nand more`)
	if code != cli.ExitOK || !want.MatchString(out.String()) {
		t.Errorf("exit code %d:\n%s", code, &out)
	}
}

func TestStatusHasOutagesThenFiveGroupsThenHealth(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"attention":[{"title":"queue mail has no worker"}`+strings.Repeat(`,{"trigger":"task_failed","title":"a fails","weight":3,"count":9}`, 7)+`],
			"failure_groups":{"failing":30,"recovered":1,"just_recovered":[{"title":"b has recovered"}]},
			"projects":[{"slug":"unused"},{"slug":"shop","in_use":true,"workers":{"online":3,"offline":1},
				"queues":{"total":2,"with_depth":1,"waiting":7,"unserved":1},"last_hour":{"finished":200,"failed":5}}]}`)
	}))
	defer server.Close()
	var out strings.Builder
	code := Execute(t.Context(), []string{"status", "--server", server.URL}, cli.Stdio{Out: &out, Err: &out}, cli.Assets{})
	want := regexp.MustCompile(`^NEEDS ATTENTION.*\nqueue mail.*\n\n` +
		`FAILURE GROUP.*\n(a fails +3 +9 .*\n){5}25 more groups are failing.*\nb has recovered.*\n\n` +
		`PROJECT.*\nshop +3 online, 1 offline +2, 1 without a worker +at least 7 +200 +2.5%\n\n`)
	if code != cli.ExitOK || !want.MatchString(out.String()) {
		t.Errorf("exit code %d:\n%s", code, &out)
	}
}

func TestStatusSaysWhatAllClearRestsOn(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		`{"watched":[{"text":"2 workers"},{"text":"1 queue"}],"not_watched":[{"text":"Celery beat","next":"Give it an agent."}]}`: "All clear.\n\n" +
			"Watched: 2 workers, 1 queue.\n\nNOT WATCHED  NEXT\nCelery beat  Give it an agent.\n",
		`{"degraded":["not ready"]}`: "Degraded: not ready\n",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, response) }))
		var out strings.Builder
		Execute(t.Context(), []string{"status", "--server", server.URL}, cli.Stdio{Out: &out, Err: &out}, cli.Assets{})
		server.Close()
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("got:\n%s", &out)
		}
	}
}

func TestStatusRemarksOnAProjectFlagAndPrintsTheSame(t *testing.T) {
	t.Setenv("SIGNALBOX_PROJECT", "usa")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"projects":[{"slug":"europe","in_use":true},{"slug":"usa","in_use":true}]}`)
	}))
	defer server.Close()
	status := func(args ...string) (stdout, stderr string) {
		var out, errs strings.Builder
		code := Execute(t.Context(), append(args, "--server", server.URL), cli.Stdio{Out: &out, Err: &errs}, cli.Assets{})
		if code != cli.ExitOK {
			t.Errorf("%v: exit code %d: %s", args, code, &errs)
		}
		return out.String(), errs.String()
	}
	for _, format := range []string{"--json=false", "--json"} {
		want, remark := status("status", format)
		if remark != "" {
			t.Errorf("%s: stderr without the flag is %q", format, remark)
		}
		got, remark := status("status", format, "--project", "europe")
		if got != want || remark != "note: status covers all projects, so --project has no effect\n" {
			t.Errorf("%s: stderr is %q, and stdout:\n%s", format, remark, got)
		}
	}
}
