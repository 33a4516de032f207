package notifysend

import (
	"cmp"
	"net"
	netmail "net/mail"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
)

// securityNames are the words of mail programs and providers, in lower case.
var securityNames = map[string]string{startTLS: startTLS, implicitTLS: implicitTLS, noTLS: noTLS, "ssl": implicitTLS,
	"ssl/tls": implicitTLS, "tls/ssl": implicitTLS}

// readServer takes HOST, HOST:PORT and smtp[s]://HOST[:PORT], and fills in the security and the port.
func (e *mailSettings) readServer() error {
	if e.Security != "" {
		if e.Security = securityNames[strings.ToLower(strings.TrimSpace(e.Security))]; e.Security == "" {
			return fault.Field("settings.security", "must be starttls, tls or none")
		}
	}
	host, isSMTPS := strings.CutPrefix(strings.TrimSpace(e.Host), "smtps://")
	if isSMTPS {
		if e.Security = cmp.Or(e.Security, implicitTLS); e.Security != implicitTLS {
			return fault.Field("settings.security", "must be tls for a host that begins with smtps://")
		}
	}
	e.Host = strings.TrimSuffix(strings.TrimPrefix(host, "smtp://"), "/")
	if strings.Contains(e.Host, "@") {
		return fault.Field("settings.host", "must be the mail server alone, such as mail.example.com; give username and password separately")
	}
	if name, text, err := net.SplitHostPort(e.Host); err == nil && isPort(text) {
		port, _ := strconv.Atoi(text) // isPort has checked it
		if e.Port != 0 && e.Port != port {
			return fault.Field("settings.port", "is %d, but the host ends in :%d; give the port once", e.Port, port)
		}
		e.Host, e.Port = name, port
	}
	if e.Host == "" || len(e.Host) > 253 || strings.ContainsAny(e.Host, "/ \t\r\n\x00") || strings.Count(e.Host, ":") == 1 {
		return fault.Field("settings.host", "must be the name or address of a mail server")
	}
	if e.Security == "" && e.Port == usualPorts[implicitTLS] { // RFC 8314 assigns this port to implicit TLS
		e.Security = implicitTLS
	}
	e.Security = cmp.Or(e.Security, startTLS)
	if e.Port = cmp.Or(e.Port, usualPorts[e.Security]); e.Port < 1 || e.Port > 65535 {
		return fault.Field("settings.port", "must be 1..65535")
	}
	return nil
}

// listEntry is one entry of a list of addresses. Outlook separates them by semicolons, and a quoted name may hold either separator.
var listEntry = regexp.MustCompile(`(?:"(?:[^"\\]|\\.)*"|[^,;\s])(?:[ \t]*(?:"(?:[^"\\]|\\.)*"|[^,;\s]))*`)

const addressForms = `an address such as ops@example.com or "Doe, Jane" <jane@example.com>`

// readAddresses keeps the sender's name. Of the recipients, whose entries may be lists, it keeps each address once.
func (e *mailSettings) readAddresses() error {
	from, ok := parseAddress(e.From)
	if !ok {
		return fault.Field("settings.from", "must be %s", addressForms)
	}
	if e.From = from.Address; from.Name != "" {
		e.From = from.String()
	}
	entries := listEntry.FindAllString(strings.Join(e.To, "\n"), -1)
	e.To = nil
	for i, entry := range entries {
		to, ok := parseAddress(entry)
		if !ok {
			return fault.Field("settings.to", "recipient %d must be %s", i+1, addressForms)
		}
		if !slices.Contains(e.To, to.Address) {
			e.To = append(e.To, to.Address)
		}
	}
	if len(e.To) < 1 || len(e.To) > maxRecipients {
		return fault.Field("settings.to", "must have 1..%d addresses", maxRecipients)
	}
	return nil
}

func parseAddress(text string) (a *netmail.Address, ok bool) {
	text = strings.TrimPrefix(strings.TrimSpace(input.Visible(text)), "mailto:")
	a, err := netmail.ParseAddress(text)
	return a, err == nil && len(a.Address) <= maxAddress && len(a.Name) <= maxAddress && !strings.ContainsAny(a.Address, " \t") &&
		input.BareEmail(a.Address) == nil
}
