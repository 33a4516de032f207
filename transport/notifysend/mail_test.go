package notifysend

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/notify"
)

func port(address string) (n int) {
	_, text, _ := net.SplitHostPort(address)
	_, _ = fmt.Sscan(text, &n)
	return n
}

// mailServer answers SMTP by a script: what it says after a line or its verb, and after "." for the letter. "" hangs.
// A letter begins with the commands that were accepted.
func mailServer(t *testing.T, say map[string]string) (address string, letters chan string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	letters = make(chan string, 10)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				in := bufio.NewReader(c)
				var letter strings.Builder
				fmt.Fprint(c, "220 mail.lan ESMTP\r\n")
				for {
					line, err := in.ReadString('\n')
					if err != nil {
						return
					}
					verb := strings.ToUpper(strings.Fields(line + " x")[0])
					answer, known := say[strings.TrimSpace(line)]
					if !known {
						answer, known = say[verb]
					}
					if !known {
						answer = map[string]string{"EHLO": "250-mail.lan\r\n250 8BITMIME", "DATA": "354 go on", "QUIT": "221 bye"}[verb]
						if answer == "" {
							answer = "250 ok"
						}
					}
					if answer == "" {
						_, _ = io.Copy(io.Discard, in)
						return
					}
					fmt.Fprint(c, answer+"\r\n")
					if answer[0] == '2' {
						letter.WriteString(line)
					}
					if verb == "DATA" && strings.HasPrefix(answer, "354") {
						for line != ".\r\n" {
							if line, err = in.ReadString('\n'); err != nil {
								return
							}
							letter.WriteString(line)
						}
						letters <- letter.String()
						fmt.Fprint(c, cmp.Or(say["."], "250 taken")+"\r\n")
					}
				}
			}()
		}
	}()
	return l.Addr().String(), letters
}

func letterTo(address string) notify.Settings {
	return notify.Settings{"host": "127.0.0.1", "port": port(address), "security": noTLS, "from": "bot@x.lan",
		"to": []string{"ops@x.lan", "on-call@x.lan"}}
}

func TestMail(t *testing.T) {
	t.Parallel()
	s := newSender(t)
	address, letters := mailServer(t, nil)
	if err := s.sendMail(context.Background(), letterTo(address), message); err != nil {
		t.Fatal(err)
	}
	letter := <-letters
	for _, part := range []string{"Message-ID: <3f2b8c1e-6a4d-4e7f-9b10-2c5d7e8f9a01@signalbox>", "Auto-Submitted: auto-generated",
		"Subject: ", "task failed", "<on-call@x.lan>"} {
		if !strings.Contains(letter, part) {
			t.Errorf("the letter is without %q:\n%s", part, letter)
		}
	}
	for _, c := range []struct {
		say       map[string]string
		msg       string
		permanent bool
	}{
		{map[string]string{"RCPT": "550 5.1.1 no such user hidden"}, "the mail server: it answered 550", true},
		{map[string]string{".": "554 5.7.1 hidden"}, "it answered 554 5.7.1", true},
		{map[string]string{"MAIL": "451 4.7.1 greylisted"}, "the mail server: it answered 451", false},
		{map[string]string{"EHLO": "250-mail.lan\r\n250 AUTH PLAIN LOGIN", "AUTH": "535 5.7.8 hidden"}, "it answered 535 (sign-in refused)", true},
		{map[string]string{"EHLO": "250-mail.lan\r\n250 AUTH XOAUTH2"}, "offers no supported authentication method", false},
		{map[string]string{"EHLO": "250-mail.lan\r\n250 8BITMIME"}, "offers no supported authentication method", false},
	} {
		address, _ := mailServer(t, c.say)
		to := letterTo(address)
		if c.say["EHLO"] != "" {
			to["username"], to["password"] = "bot", "hidden"
		}
		err := s.sendMail(context.Background(), to, message)
		var e *notify.SendError
		if !errors.As(err, &e) || !strings.Contains(e.Msg, c.msg) || e.Permanent != c.permanent || strings.Contains(e.Msg, "hidden") {
			t.Errorf("%v: %+v", c.say, err)
		}
	}
	// To this machine a password may travel without TLS.
	signedIn, letters := mailServer(t, map[string]string{"EHLO": "250-mail.lan\r\n250 AUTH PLAIN LOGIN", "AUTH": "235 welcome"})
	withPassword := letterTo(signedIn)
	withPassword["username"], withPassword["password"] = "bot", "hidden"
	if err := s.sendMail(context.Background(), withPassword, message); err != nil {
		t.Errorf("with a password: %v", err)
	} else {
		<-letters
	}
	needs := letterTo(address)
	needs["security"] = startTLS
	if err := s.sendMail(context.Background(), needs, message); err == nil || err.Error() != "the mail server does not offer STARTTLS" {
		t.Errorf("without STARTTLS: %v", err)
	}
	for _, verb := range []string{"EHLO", "MAIL", "RCPT", "DATA"} {
		address, _ := mailServer(t, map[string]string{verb: ""})
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		err := s.sendMail(ctx, letterTo(address), message)
		cancel()
		if err == nil || !strings.Contains(err.Error(), "in time") {
			t.Errorf("a mail server that stalls at %s: %v", verb, err)
		}
	}
}

// TestMailErrorAfterTheTime: the end of the time closes the connection. Whatever comes of that, the server did not answer in
// time; what it did answer counts still.
func TestMailErrorAfterTheTime(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithDeadline(context.Background(), time.Unix(0, 0))
	defer cancel()
	hungUp := &net.OpError{Op: "read", Net: "tcp", Err: net.ErrClosed}
	if err := mailError(ctx, "send through", hungUp); err.Error() != "the mail server did not respond in time" {
		t.Errorf("hung up: %v", err)
	}
	if err := mailError(ctx, "send through", &textproto.Error{Code: 550}); !strings.Contains(err.Error(), "it answered 550") {
		t.Errorf("refused: %v", err)
	}
}

func TestMailPassesARefusedRecipient(t *testing.T) {
	t.Parallel()
	s := newSender(t)
	for _, code := range []string{"550 5.1.1", "450 4.2.0"} {
		address, letters := mailServer(t, map[string]string{"RCPT TO:<ops@x.lan>": code + " hidden"})
		e := failure(t, s.sendMail(t.Context(), letterTo(address), message))
		if e.Msg != "1 of 2 recipients have it; ops@x.lan: cannot send through the mail server: it answered "+code ||
			!e.Partial || e.Permanent != (code[0] == '5') {
			t.Fatalf("%s: %+v", code, e)
		}
		if letter := <-letters; !strings.Contains(letter, "RCPT TO:<on-call@x.lan>") {
			t.Errorf("the other one does not get it:\n%s", letter)
		}
		again := message
		again.Reached = e.Reached
		address, letters = mailServer(t, map[string]string{"QUIT": "421 closing", "RSET": "421 closing"}) // accepted is accepted
		if err := s.sendMail(t.Context(), letterTo(address), again); err != nil {
			t.Fatal(err)
		}
		if letter := <-letters; strings.Contains(letter, "RCPT TO:<on-call@x.lan>") || !strings.Contains(letter, "RCPT TO:<ops@x.lan>") {
			t.Errorf("the second attempt:\n%s", letter)
		}
	}
}

func TestMailGreetsWithAFullName(t *testing.T) {
	t.Parallel()
	address, letters := mailServer(t, nil)
	for _, c := range []struct{ set, machine, from, want string }{
		{"out.example.com", "box.example.org", "bot@x.lan", "out.example.com"},
		{"", "box.example.org", "bot@x.lan", "box.example.org"},
		{"", "3f2b8c1e6a4d", "bot@x.lan", "x.lan"},
		{"", "localhost.localdomain", "bot@x.lan", "x.lan"},
		{"", "box", "bot@box", "signalbox.localdomain"},
	} {
		set := letterTo(address)
		set["ehlo"], set["from"] = c.set, c.from
		if err := New(Options{Hostname: c.machine}).sendMail(t.Context(), set, message); err != nil {
			t.Fatal(err)
		}
		if line, _, _ := strings.Cut(<-letters, "\r\n"); line != "EHLO "+c.want {
			t.Errorf("%+v: %s", c, line)
		}
	}
	for _, name := range []string{"box", "a b.lan", "a.lan\n", "10.0.0.1"} {
		set := letterTo(address)
		set["ehlo"] = name
		if _, err := checkMailSettings(set); err == nil || !strings.Contains(err.Error(), "settings.ehlo") {
			t.Errorf("%q: %v", name, err)
		}
	}
}
