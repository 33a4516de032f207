package notifysend

import (
	"net/url"
	"regexp"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
)

// keepForURL keeps a CA only for the host that it was given for. Another host would be refused with it.
func keepForURL(stored, kept, next notify.Settings) error {
	before, _ := url.Parse(stored.Text("url")) // it has been checked
	after, err := url.Parse(serviceURL(next.Text("url")))
	sameHost := before != nil && err == nil && strings.EqualFold(before.Hostname(), after.Hostname())
	if kept.Has("ca") && (!sameHost || after.Scheme == "http") {
		delete(next, "ca")
	}
	return nil
}

var hostHasPort = regexp.MustCompile(`(^[^:]*|\]|//[^:]*):\d+/?\s*$`)

// keepForMail lets a stored password go only to the server that it was given for, over the same kind of connection.
func keepForMail(stored, kept, next notify.Settings) error {
	before, after := mailOf(stored), mailOf(next)
	if kept.Has("port") {
		after.Port = 0
	}
	if after.readServer() != nil {
		delete(next, "password") // Check refuses these settings next
		return nil
	}
	security, sameHost := after.Security, strings.EqualFold(before.Host, after.Host)
	if kept.Has("port") {
		if hostHasPort.MatchString(next.Text("host")) || security != before.Security && before.Port == usualPorts[before.Security] {
			delete(next, "port")
		} else {
			after.Port = before.Port
		}
	}
	if kept.Has("ca") && (!sameHost || security == noTLS) {
		delete(next, "ca")
	}
	if !kept.Has("password") {
		return nil
	}
	if after.Username == "" {
		delete(next, "password")
		return nil
	}
	sameCA := strings.TrimSpace(next.Text("ca")) == strings.TrimSpace(before.CA)
	if !sameHost || after.Port != before.Port || !sameCA || security != before.Security {
		return fault.Field("settings.password", "must be given again with a new host, port, security or CA")
	}
	return nil
}
