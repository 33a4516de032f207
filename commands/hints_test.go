package commands

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/commands/cli"
)

// Each way to speak the wrong scheme, or to distrust the certificate, has its next step.
func TestTroubleWithTLSHasANextStep(t *testing.T) {
	t.Parallel()
	r := newRun(t)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	for address, want := range map[string]string{
		secure.URL: "hint: give the CA that signed the certificate with --ca-file",
		strings.Replace(secure.URL, "https:", "http:", 1): "hint: the server may speak https there",
		strings.Replace(r.url, "http:", "https:", 1):      "hint: the server speaks plain http there",
	} {
		opts, _, talk := r.options("", false)
		if got := execute(t.Context(), opts, []string{"status", "--server", address}); got == cli.ExitOK || !strings.Contains(talk.String(), want) {
			t.Errorf("%s: exit code %d, want %q: %s", address, got, want, talk)
		}
	}
}

func TestFollowingOnATerminalSaysThatItWaits(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		terminal bool
		args     string
		want     bool
	}{
		{true, "events tail --cursor 0 --limit 1", true},
		{true, "events tail --follow=false", false},
		{false, "events tail --cursor 0 --limit 1", false},
		{true, "events tail --cursor 0 --limit 1 --project missing", false},
	} {
		r := newRun(t)
		r.fake.events = append(r.fake.events, object{"id": "e", "engine": "celery", "task_id": "t", "kind": "task.sent", "occurred_at": now()})
		opts, _, talk := r.options("", tt.terminal)
		if strings.Contains(tt.args, "missing") {
			r.fake.refuse = &reply{status: 404, code: "not_found", message: "project not found"}
		}
		execute(t.Context(), opts, strings.Fields(tt.args))
		if got := strings.Contains(talk.String(), "waiting; press Ctrl-C to stop\n"); got != tt.want {
			t.Errorf("terminal %t, %s: says %q", tt.terminal, tt.args, talk)
		}
	}
}

func TestRefusedCursorIsNoPlaceToResume(t *testing.T) {
	t.Parallel()
	r := newRun(t)
	r.fake.refuse = &reply{status: 422, code: "validation_error", message: "cursor: is none"}
	opts, _, talk := r.options("", false)
	if got := execute(t.Context(), opts, []string{"commands", "watch", "--project", "default", "--cursor", "abc"}); got != cli.ExitUsage ||
		talk.String() != "signalbox: cursor: is none\n" {
		t.Errorf("exit code %d: %q", got, talk)
	}
}

// In a usage text, a type of several words would run into the description, and required flags must be seen.
func TestFlagUsagesAreClear(t *testing.T) {
	t.Parallel()
	walk(newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{})), func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if name, _ := pflag.UnquoteUsage(f); strings.Contains(name, " ") {
				t.Errorf("%s: --%s takes a %q", cmd.CommandPath(), f.Name, name)
			}
			required := f.Annotations[cobra.BashCompOneRequiredFlag] != nil
			if required != strings.HasSuffix(f.Usage, " (required)") {
				t.Errorf("%s: --%s is required: %t, and says %q", cmd.CommandPath(), f.Name, required, f.Usage)
			}
		})
	})
}
