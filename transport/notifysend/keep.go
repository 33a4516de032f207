package notifysend

import (
	"cmp"
	"net/url"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/notify"
)

// keepForURL keeps a CA only for the host that it was given for. Another host would be refused with it.
func keepForURL(stored, kept, next notify.Settings) error {
	before, _ := url.Parse(stored.Text("url")) // it has been checked
	after, err := url.Parse(next.Text("url"))
	sameHost := before != nil && err == nil && strings.EqualFold(before.Hostname(), after.Hostname())
	if kept.Has("ca") && (!sameHost || after.Scheme == "http") {
		delete(next, "ca")
	}
	return nil
}

// keepForMail lets a stored password go only to the server that it was given for, over the same kind of connection.
func keepForMail(stored, kept, next notify.Settings) error {
	before, after := mailOf(stored), mailOf(next)
	security := cmp.Or(after.Security, startTLS)
	sameHost := strings.EqualFold(before.Host, after.Host)
	if kept.Has("port") && security != before.Security && before.Port == usualPorts[before.Security] {
		delete(next, "port")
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
	samePort := cmp.Or(next.Number("port"), usualPorts[security]) == before.Port
	sameCA := strings.TrimSpace(next.Text("ca")) == strings.TrimSpace(before.CA)
	if !sameHost || !samePort || !sameCA || security != before.Security {
		return fault.Field("settings.password", "must be given again with a new host, port, security or CA")
	}
	return nil
}
