package notifysend

import (
	"context"
	"net/url"
	"strconv"

	"signalbox/appliance/notify"
)

var pushover = service{form: "pushover://:API-TOKEN@USER-KEY", open: openPushover}

func openPushover(a *address) sendFunc {
	a.need(a.Host != "" && a.password != "")
	form := url.Values{"user": {a.Host}, "token": {a.password}, "device": {a.text("devices")}}
	if title := a.text("title"); title != "" {
		form.Set("title", cutChars(title, 250))
	}
	if priority := a.number("priority", 0); priority >= -2 && priority <= 1 {
		form.Set("priority", strconv.FormatInt(priority, 10))
	} else {
		a.warnings = append(a.warnings, "the option priority is ignored unless it is -2 to 1")
	}
	return func(ctx context.Context, d *delivery) error {
		if link := d.message.URL; link != "" && len(link) <= 512 {
			form.Set("url", link)
			form.Set("url_title", linkTitle)
		}
		form.Set("message", cutChars(d.text, 1024))
		got := d.do(ctx, request{url: "https://api.pushover.net/1/messages.json", body: form})
		if err := got.confirmed(got.number("status") == 1); err != nil {
			return err
		}
		if got.text("info") != "" { // Pushover has accepted the request, but has sent nothing
			return &notify.SendError{Msg: d.who + " has no active device to send to"}
		}
		return nil
	}
}
