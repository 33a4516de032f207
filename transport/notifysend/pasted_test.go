package notifysend

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/notify"
)

func TestMailSettingsAsPasted(t *testing.T) {
	t.Parallel()
	type set = notify.Settings
	to := func(entries ...string) set { return set{"to": entries} }
	for _, c := range []struct {
		given set
		want  string // in the stored settings or the error
	}{
		{set{"from": "Signalbox Prod <sb@x.lan>"}, `from "Signalbox Prod" <sb@x.lan> to`},
		{set{"from": " mailto:sb@x.lan\u200b"}, "from sb@x.lan to"},
		{set{"from": "a@x.lan, b@x.lan"}, "settings.from: must be an address"},
		{set{"from": "a@x.lan\r\nBcc: b@x.lan"}, "settings.from: must be an address"},
		{to("a@x.lan, b@x.lan"), "to [a@x.lan b@x.lan]"},
		{to("Ann <a@x.lan>; Bö <b@x.lan>;", "a@x.lan\nc@x.lan"), "to [a@x.lan b@x.lan c@x.lan]"},
		{to(`"Doe, Jane" <jane@x.lan>`), "to [jane@x.lan]"},
		{to("a@x.lan, Doe, Jane <jane@x.lan>"), `recipient 2 must be an address such as ops@example.com or "Doe, Jane" <`},
		{to("a@x.lan b@x.lan"), "recipient 1 must be"},
		{to(""), "must have 1..20 addresses"},
		{set{}, "mail.lan 587 starttls"},
		{set{"port": 465}, "mail.lan 465 tls"},
		{set{"port": 465, "security": "STARTTLS"}, "mail.lan 465 starttls"},
		{set{"security": "SSL/TLS"}, "mail.lan 465 tls"},
		{set{"host": "mail.lan:2525"}, "mail.lan 2525 starttls"},
		{set{"host": "smtp://mail.lan:465/"}, "mail.lan 465 tls"},
		{set{"host": "smtps://mail.lan"}, "mail.lan 465 tls"},
		{set{"host": "[::1]:25"}, "::1 25 starttls"},
		{set{"host": "::1"}, "::1 587 starttls"},
		{set{"host": "mail.lan:25", "port": 587}, "give the port once"},
		{set{"host": "mail.lan:smtp"}, "settings.host: must be"},
		{set{"host": "smtps://mail.lan", "security": "none"}, "must be tls"},
		{set{"host": "smtp://bot:" + token + "@mail.lan"}, "give username and password separately"},
	} {
		s := set{"host": "mail.lan", "from": "bot@x.lan", "to": []string{"ops@x.lan"}}
		maps.Copy(s, c.given)
		_, err := checkMailSettings(s)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintln(s["host"], s["port"], s["security"], "from", s["from"], "to", s["to"])
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, token) {
			t.Errorf("%v: %s, want %s", map[string]any(c.given), got, c.want)
		}
	}
}

func TestMailNamesItsSenderOnlyInTheHeader(t *testing.T) {
	t.Parallel()
	address, letters := mailServer(t, nil)
	set := letterTo(address)
	set["from"] = "Signalbox Prod <sb@x.lan>"
	if _, err := checkMailSettings(set); err != nil {
		t.Fatal(err)
	}
	if err := New(Options{Hostname: "box"}).sendMail(t.Context(), set, message); err != nil {
		t.Fatal(err)
	}
	letter := <-letters
	for _, part := range []string{"EHLO x.lan\r\n", "MAIL FROM:<sb@x.lan>", `From: "Signalbox Prod" <sb@x.lan>`} {
		if !strings.Contains(letter, part) {
			t.Errorf("the letter lacks %q:\n%s", part, letter)
		}
	}
}

func TestMailToAServerThatWaitsForTLS(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(nil) // it accepts connections and says nothing
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Dial: func(context.Context, string, string) (net.Conn, error) { return conn, nil }})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	set := letterTo(server.Listener.Addr().String())
	set["security"] = startTLS
	if e := failure(t, s.sendMail(ctx, set, message)); !strings.Contains(e.Msg, "--security tls") {
		t.Errorf("%+v", e)
	}
}

func TestAKeptPortGivesWayToOneInTheHost(t *testing.T) {
	t.Parallel()
	stored := notify.Settings{"host": "mail.lan", "port": 587, "security": startTLS, "username": "bot", "password": token,
		"from": "bot@x.lan", "to": []string{"ops@x.lan"}}
	for host, want := range map[string]string{"mail.lan:587": "<nil>", "mail.lan:2525": "must be given again"} {
		kept, next := maps.Clone(stored), maps.Clone(stored)
		delete(kept, "host")
		next["host"] = host
		if err := keepForMail(stored, kept, next); !strings.Contains(fmt.Sprint(err), want) || next.Has("port") {
			t.Errorf("%s: %v, port %d", host, err, next.Number("port"))
		}
	}
}

func TestServiceURLsAsPasted(t *testing.T) {
	t.Parallel()
	key, hook := strings.Repeat("a", 32), strings.Repeat("X", 24)
	for pasted, want := range map[string]string{
		"https://hooks.slack.com/services/T00000000/B00000000/" + hook:    "slack://hook:T00000000-B00000000-" + hook + "@webhook",
		"https://discord.com/api/webhooks/123/A-b_c?thread_id=4":          "discord://A-b_c@123?thread_id=4",
		"https://chat.googleapis.com/v1/spaces/S/messages?key=K&token=T":  mocks["googlechat"].url,
		strings.TrimPrefix(mocks["teams"].url, "teams+"):                  mocks["teams"].url,
		"https://open.larksuite.com/open-apis/bot/v2/hook/TOKEN":          mocks["lark"].url,
		"https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=KEY":        mocks["wecom"].url,
		"https://events.eu.pagerduty.com/integration/" + key + "/enqueue": "pagerduty://events.eu.pagerduty.com/" + key,
		" https://ntfy.sh/topic\n":                                        "ntfy://ntfy.sh/topic",
		"ntfys://x.test/topic":                                            "ntfy://x.test/topic",
		"gotifys://x.test/TOKEN":                                          "gotify://x.test/TOKEN",
	} {
		set := notify.Settings{"url": pasted}
		if _, err := checkService(set); err != nil || set.Text("url") != want {
			t.Errorf("%s: %s, %v; want %s", pasted, set.Text("url"), err, want)
		}
	}
	for pasted, want := range map[string]string{
		"http://x.test/" + token:                  "HOST/TOPIC?scheme=http",
		"https://x.test/" + token:                 "HOST/TOPIC",
		"http://x.test/message?token=" + token:    gotify.form + "?disabletls=yes",
		"https://x.test/hooks/a":                  mattermost.form,
		"https://x.test/hooks/a/b":                rocketChat.form,
		"https://events.pagerduty.com/v2/enqueue": pagerDuty.form,
		key:                         pagerDuty.form,
		"tgram://1:" + token + "/5": telegram.form,
		"https://hooks.slack.com.x.test/services/A/B/C": "zulip",
	} {
		_, err := checkService(notify.Settings{"url": pasted})
		if got := fmt.Sprint(err); !strings.HasSuffix(got, want) || strings.Contains(got, token) {
			t.Errorf("%s: %v, want %s", pasted, err, want)
		}
	}
}

func TestAServiceWithoutTLSNamesItsOption(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(nil)
	defer server.Close()
	for name, option := range map[string]string{"ntfy": "?scheme=http", "gotify": "?disabletls=yes"} {
		err := newSender(t).sendService(t.Context(), notify.Settings{"url": name + "://" + server.Listener.Addr().String() + "/t"}, message)
		if e := failure(t, err); !strings.Contains(e.Msg, "does not speak TLS there") || !strings.Contains(e.Msg, option) {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

// FuzzMailSettings only checks settings. What is stored must mean the same when an update keeps it.
func FuzzMailSettings(f *testing.F) {
	f.Add("smtps://mail.lan:465", "Bö <b@x.lan>", `"Doe, Jane" <jane@x.lan>; a@x.lan`)
	f.Fuzz(func(t *testing.T, host, from, to string) {
		set := notify.Settings{"host": host, "from": from, "to": []string{to}}
		if _, err := checkMailSettings(set); err != nil {
			return
		}
		target := mailTarget(set)
		if _, err := checkMailSettings(set); err != nil || mailTarget(set) != target {
			t.Errorf("%s became %s: %v", target, mailTarget(set), err)
		}
	})
}
