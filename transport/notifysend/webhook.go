package notifysend

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/notify"
)

// The headers of a webhook, as the Standard Webhooks specification names them.
const (
	HeaderID        = "webhook-id"        // the message's id, the same over all attempts
	HeaderTimestamp = "webhook-timestamp" // of the attempt, in seconds since 1970
	HeaderSignature = "webhook-signature" // "v1," and base64 of the HMAC
)

const (
	secretPrefix = "whsec_"
	minSecret    = 16
	maxSecret    = 256
)

func (s *Sender) webhookKind() notify.ChannelKind {
	return notify.ChannelKind{Name: "webhook", Check: checkWebhook, Keep: keepForURL, Target: webhookTarget, Send: s.sendWebhook,
		Fields: []notify.Field{urlField, caField,
			{Name: "secret", Type: notify.SecretField, Help: "the signing secret (default: generated and printed once)"}}}
}

func checkWebhook(w notify.Settings) (c notify.Checked, err error) {
	w["url"] = strings.TrimSpace(w.Text("url"))
	if err := checkURLText("settings.url", w.Text("url")); err != nil {
		return c, err
	}
	u, err := url.Parse(w.Text("url"))
	switch { // no message shows the URL: it may hold a token
	case err != nil:
		return c, fault.Field("settings.url", "is not a URL")
	case u.Scheme != "https" && u.Scheme != "http":
		return c, fault.Field("settings.url", "must begin with https:// or http://")
	case u.Hostname() == "":
		return c, fault.Field("settings.url", "must name a host")
	case u.Port() != "" && !isPort(u.Port()):
		return c, fault.Field("settings.url", "must name a port of 1..65535")
	case u.Fragment != "":
		return c, fault.Field("settings.url", "must not have a fragment")
	}
	if u.Scheme == "http" {
		c.Warnings = append(c.Warnings, "the URL is http: anyone on the network path can read or drop the messages; the signature only "+
			"keeps them from being changed")
	}
	if w["ca"], err = checkCA(w.Text("ca"), u.Scheme == "https"); err != nil {
		return c, err
	}
	if w.Text("secret") == "" {
		c.Secret = newSigningSecret()
		w["secret"] = c.Secret.Reveal()
	}
	_, err = signingKey(w.Text("secret"))
	return c, err
}

func webhookTarget(w notify.Settings) string {
	u, err := url.Parse(w.Text("url"))
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host
}

// newSigningSecret mints the signing secret of a webhook: "whsec_" and 32 random bytes in base64.
func newSigningSecret() secret.Text {
	raw, _ := base64.RawURLEncoding.DecodeString(secret.NewToken().Reveal())
	return secret.NewText(secretPrefix + base64.StdEncoding.EncodeToString(raw))
}

// signingKey is the HMAC key of a signing secret: what follows "whsec_" decoded from base64, or the text itself.
func signingKey(text string) ([]byte, error) {
	if encoded, ok := strings.CutPrefix(text, secretPrefix); ok {
		key, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil || len(key) < minSecret || len(key) > maxSecret {
			return nil, fault.Field("settings.secret", "must have base64 of %d..%d bytes after %s", minSecret, maxSecret, secretPrefix)
		}
		return key, nil
	}
	if len(text) < minSecret || len(text) > maxSecret {
		return nil, fault.Field("settings.secret", "must have %d..%d bytes", minSecret, maxSecret)
	}
	return []byte(text), nil
}

// Sign is the signature of a webhook: "v1," and base64 of HMAC-SHA256 over "<id>.<timestamp>.<body>".
func Sign(key []byte, id, timestamp string, body []byte) string {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(id + "." + timestamp + "."))
	h.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// sendWebhook posts the message's body. Every status of 200 to 299 accepts it; redirects are not followed.
func (s *Sender) sendWebhook(ctx context.Context, w notify.Settings, m notify.Message) error {
	key, err := signingKey(w.Text("secret"))
	if err != nil {
		return &notify.SendError{Msg: "the signing secret is not usable", Permanent: true}
	}
	id, at := m.ID.String(), strconv.FormatInt(s.opts.Clock.Now().Unix(), 10)
	c := client{Sender: s, who: "the receiver", ca: w.Text("ca")}
	return c.do(ctx, request{url: w.Text("url"), body: string(m.Body), header: map[string]string{"Content-Type": "application/json",
		HeaderID: id, HeaderTimestamp: at, HeaderSignature: Sign(key, id, at, m.Body)}}).confirmed(true)
}
