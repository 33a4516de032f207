package notifysend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"net/textproto"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/notify"
)

// What an e-mail channel does about TLS.
const (
	startTLS    = "starttls" // it must be offered
	implicitTLS = "tls"      // from the first byte
	noTLS       = "none"
)

const (
	maxRecipients = 20
	maxAddress    = 254
	// mailTimeout bounds the connection when ctx has no earlier deadline.
	mailTimeout = 2 * time.Minute
	// quitTimeout is how long a server that has accepted the message may take to say goodbye.
	quitTimeout = time.Second
)

func (s *Sender) mailKind() notify.ChannelKind {
	return notify.ChannelKind{Name: "email", Check: checkMailSettings, Keep: keepForMail, Target: mailTarget, Send: s.sendMail, Fields: []notify.Field{
		{Name: "host", Required: true, Help: "the mail server"},
		{Name: "port", Type: notify.NumberField, Help: "its port (default: 587 for starttls, 465 for tls, 25 for none)"},
		{Name: "security", Help: "starttls (default), tls or none"},
		{Name: "username", Help: "the user name"},
		{Name: "password", Type: notify.SecretField, Help: "the password"},
		{Name: "from", Required: true, Help: "the sender's address"},
		{Name: "to", Type: notify.ListField, Required: true, Help: "a recipient's address"},
		{Name: "ehlo", Help: "the full host name to greet the mail server with (default: this machine's, or the sender's domain)"},
		caField}}
}

// mailSettings names a mail server and the recipients.
type mailSettings struct {
	Host, Security, Username, From, EHLO, CA string
	Port                                     int
	Password                                 secret.Text
	To                                       []string
}

func mailOf(s notify.Settings) *mailSettings {
	return &mailSettings{Host: s.Text("host"), Port: s.Number("port"), Security: s.Text("security"), Username: s.Text("username"),
		Password: secret.NewText(s.Text("password")), From: s.Text("from"), To: s.List("to"), EHLO: s.Text("ehlo"), CA: s.Text("ca")}
}

func mailTarget(s notify.Settings) string {
	e := mailOf(s)
	return strings.Join(e.To, ", ") + " through " + net.JoinHostPort(e.Host, strconv.Itoa(e.Port))
}

func checkMailSettings(s notify.Settings) (c notify.Checked, err error) {
	e := mailOf(s)
	c.Warnings, err = e.check()
	s["host"], s["port"], s["security"], s["ca"] = e.Host, e.Port, e.Security, e.CA
	s["from"], s["to"] = e.From, e.To
	return c, err
}

var usualPorts = map[string]int{startTLS: 587, implicitTLS: 465, noTLS: 25}

func (e *mailSettings) check() (warnings []string, err error) {
	if err := e.readServer(); err != nil {
		return nil, err
	}
	if e.EHLO != "" && !isFullName(e.EHLO) {
		return nil, fault.Field("settings.ehlo", "must be a full host name such as signalbox.example.com")
	}
	if !e.Password.IsZero() && e.Username == "" {
		return nil, fault.Field("settings.username", "is required beside a password")
	}
	if e.Username != "" && e.Password.IsZero() {
		return nil, fault.Field("settings.password", "is required beside a username")
	}
	if len(e.Username) > maxAddress || len(e.Password.Reveal()) > 1000 {
		return nil, fault.Field("settings.username", "must have at most %d bytes, and the password at most 1000", maxAddress)
	}
	if e.Username != "" && e.Security == noTLS && !loopback.Is(e.Host) {
		return nil, fault.Field("settings.security", "must be starttls or tls beside a password: without TLS it would travel in clear")
	}
	if e.CA, err = checkCA(e.CA, e.Security != noTLS); err != nil {
		return nil, err
	}
	if err := e.readAddresses(); err != nil {
		return nil, err
	}
	if e.Security == noTLS {
		warnings = append(warnings, "security is none: anyone on the network path to the mail server can read the messages")
	}
	return warnings, nil
}

var fullName = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?\.)+[A-Za-z]([A-Za-z0-9-]*[A-Za-z0-9])?$`)

func isFullName(name string) bool { return len(name) <= 253 && fullName.MatchString(name) }

// greeting is the name after EHLO. Strict servers refuse one without a domain, which is what most machines call themselves.
func (s *Sender) greeting(e *mailSettings) string {
	own := s.opts.Hostname
	if strings.HasPrefix(own, "localhost.") {
		own = ""
	}
	for _, name := range []string{e.EHLO, own, strings.TrimSuffix(e.From[strings.LastIndex(e.From, "@")+1:], ">")} {
		if isFullName(name) {
			return name
		}
	}
	return "signalbox.localdomain"
}

// sendMail hands one message for all recipients to the mail server. Its Message-ID is made of the message's id, so that
// mail programs show a message that came twice once.
func (s *Sender) sendMail(ctx context.Context, set notify.Settings, m notify.Message) error {
	e := mailOf(set)
	msg := mail.NewMsg()
	if err := errors.Join(msg.From(e.From), msg.To(e.To...)); err != nil {
		return &notify.SendError{Msg: "an address is not usable", Permanent: true}
	}
	msg.SetMessageIDWithValue(m.ID.String() + "@signalbox")
	msg.SetDateWithValue(m.CreatedAt)
	msg.Subject(m.Subject)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // keeps auto-responders silent
	msg.SetBodyString(mail.TypeTextPlain, m.Text)
	client, end, err := s.mailClient(ctx, e)
	if err != nil {
		return &notify.SendError{Msg: "the mail settings are not usable", Permanent: true}
	}
	defer end()
	conn, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		failure := mailError(ctx, "connect to", err)
		if e.Security != implicitTLS && errors.Is(ctx.Err(), context.DeadlineExceeded) { // such a server waits for the client to begin
			failure.Msg += "; if its port begins with TLS, set the encryption to TLS (--security tls)"
		}
		return failure
	}
	t := newTally(&m, "", e.To)
	if err := handOver(ctx, conn, msg.GetFrom()[0].Address, t, msg); err != nil {
		t.stopped(mailError(ctx, "send through", err))
	} else if conn.UpdateDeadline(quitTimeout) == nil {
		_ = conn.Quit() // once the server has accepted the message, how it says goodbye is its own affair
	}
	return t.result()
}

// handOver gives the server the message for every recipient that it accepts. The library's own way gives up on all of them
// when one is refused.
func handOver(ctx context.Context, conn *smtp.Client, from string, t *tally, msg *mail.Msg) error {
	path := func(address string) string { return (&netmail.Address{Address: address}).String() }
	if err := conn.Mail(path(from)); err != nil {
		return err
	}
	var accepted []string
	for _, to := range t.all {
		if t.has(to) {
			continue
		}
		var reply *textproto.Error
		switch err := conn.Rcpt(path(to)); {
		case err == nil:
			accepted = append(accepted, to)
		case errors.As(err, &reply):
			t.failed(to, mailError(ctx, "send through", err))
		default:
			return err
		}
	}
	if len(accepted) == 0 {
		return nil
	}
	w, err := conn.Data()
	if err != nil {
		return err
	}
	if _, err := msg.WriteTo(w); err != nil {
		return err
	}
	if err := w.Close(); err != nil { // reads the server's verdict
		return err
	}
	for _, to := range accepted {
		t.took(to)
	}
	return nil
}

// mailClient is a client for one message. end closes its connection, as the end of ctx does, whatever it waits for.
func (s *Sender) mailClient(ctx context.Context, e *mailSettings) (client *mail.Client, end func(), err error) {
	var conn atomic.Pointer[net.Conn]
	hangUp := func() {
		if c := conn.Load(); c != nil {
			_ = (*c).Close()
		}
	}
	trust := s.trust(e.CA)
	trust.ServerName = e.Host
	opts := []mail.Option{mail.WithPort(e.Port), mail.WithTimeout(mailTimeout), mail.WithHELO(s.greeting(e)), mail.WithTLSConfig(trust),
		mail.WithoutNoop(), mail.WithDialContextFunc(func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := s.opts.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			conn.Store(&c)
			if ctx.Err() != nil { // it ended before there was anything to hang up
				return nil, ctx.Err()
			}
			if e.Security != implicitTLS {
				return c, nil
			}
			encrypted := tls.Client(c, trust)
			return encrypted, encrypted.HandshakeContext(ctx)
		})}
	switch e.Security {
	case implicitTLS:
		opts = append(opts, mail.WithSSL()) // no STARTTLS within
	case startTLS:
		opts = append(opts, mail.WithTLSPolicy(mail.TLSMandatory))
	case noTLS:
		opts = append(opts, mail.WithTLSPolicy(mail.NoTLS))
	}
	if e.Username != "" {
		opts = append(opts, mail.WithOpportunisticSMTPAuth(signIn(e.Security)...), mail.WithUsername(e.Username),
			mail.WithPassword(e.Password.Reveal()))
	}
	if client, err = mail.NewClient(e.Host, opts...); err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, hangUp)
	return client, func() { stop(); hangUp() }, nil
}

// signIn are the ways to sign in, the strongest first. Without TLS, which is to this machine only, the password may travel as
// it is.
func signIn(security string) []mail.SMTPAuthType {
	plain, login := mail.SMTPAuthPlain, mail.SMTPAuthLogin
	if security == noTLS {
		plain, login = mail.SMTPAuthPlainNoEnc, mail.SMTPAuthLoginNoEnc
	}
	return []mail.SMTPAuthType{mail.SMTPAuthSCRAMSHA256PLUS, mail.SMTPAuthSCRAMSHA256, mail.SMTPAuthSCRAMSHA1PLUS, mail.SMTPAuthSCRAMSHA1,
		mail.SMTPAuthCramMD5, plain, login}
}

var enhancedCode = regexp.MustCompile(`^[45]\.\d{1,3}\.\d{1,3}\b`)

// mailError words what a mail server refused. Only codes are taken from it. When ctx has ended, the connection was closed for
// that, and what broke then is no news.
func mailError(ctx context.Context, doing string, err error) *notify.SendError {
	const who = "the mail server"
	code, enhanced := 0, ""
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		code, enhanced = reply.Code, enhancedCode.FindString(reply.Msg)
	}
	if code < 400 || code > 599 {
		if ctx.Err() != nil {
			return networkError(who, ctx.Err())
		}
		switch text := err.Error(); {
		case strings.Contains(text, "STARTTLS"):
			return &notify.SendError{Msg: who + " does not offer STARTTLS"}
		case strings.Contains(text, "SMTP AUTH"), errors.Is(err, mail.ErrNoSupportedAuthDiscovered):
			return &notify.SendError{Msg: who + " offers no supported authentication method"}
		}
		return networkError(who, err)
	}
	msg := fmt.Sprintf("cannot %s %s: it answered %d", doing, who, code)
	if code == 535 || code == 534 || code == 530 {
		msg += " (sign-in refused)"
	} else if enhanced != "" {
		msg += " " + enhanced
	}
	return &notify.SendError{Msg: msg, Permanent: code >= 500}
}
