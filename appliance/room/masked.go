package room

import "signalbox/appliance/kit/redact"

var redactor redact.Redactor

// ShownBody is a stored message as it is read. The server's own are masked, because the notifications that it posted before 0.4.0
// quote exceptions with their passwords.
func ShownBody(sender ActorKind, body string) string {
	if sender != KindPlatform {
		return body
	}
	return redactor.Text(body)
}
