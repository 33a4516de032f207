package notifysend

import (
	"context"
	"net/url"
)

var join = service{form: "join://:API-KEY@join/?devices=DEVICE", open: openJoin}

func openJoin(a *address) sendFunc {
	query := url.Values{"apikey": {a.password}, "deviceIds": {a.text("devices")}}
	a.need(a.password != "" && query.Get("deviceIds") != "")
	for _, name := range []string{"title", "icon"} {
		if value := a.text(name); value != "" {
			query.Set(name, value)
		}
	}
	return func(ctx context.Context, d *delivery) error {
		// The link stays in the text: a device opens the url of a push without a title unasked.
		query.Set("text", cutBytes(d.text, 2000)) // it travels in the URL, at up to three times its size
		got := d.do(ctx, request{url: "https://joinjoaomgcd.appspot.com/_ah/api/messaging/v1/sendPush?" + query.Encode(), body: ""})
		return got.confirmed(got.get("success") == true)
	}
}
