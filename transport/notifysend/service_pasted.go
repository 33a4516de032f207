package notifysend

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// ownAddresses turn what a service's own page shows into its URL. Each names a host or scheme that only this service has.
var ownAddresses = []struct {
	pattern *regexp.Regexp
	url     string
}{
	{regexp.MustCompile(`^https://hooks\.slack\.com/services/(\w+)/(\w+)/(\w+)/?(\?.*)?$`), "slack://hook:$1-$2-$3@webhook$4"},
	{regexp.MustCompile(`^https://(?:ptb\.|canary\.)?discord(?:app)?\.com/api(?:/v\d+)?/webhooks/(\d+)/([\w-]+)/?(\?.*)?$`),
		"discord://$2@$1$3"},
	{regexp.MustCompile(`^https://(chat\.googleapis\.com/.*)$`), "googlechat://$1"},
	{regexp.MustCompile(`^https://[\w.-]+\.(?:logic\.azure|api\.powerplatform|webhook\.office)\.com(?::443)?/.*$`), "teams+$0"},
	{regexp.MustCompile(`^https://(open\.(?:larksuite\.com|feishu\.cn))/open-apis/bot/v2/hook/(.*)$`), "lark://$1/$2"},
	{regexp.MustCompile(`^https://qyapi\.weixin\.qq\.com/cgi-bin/webhook/send\?key=([\w-]+)$`), "wecom://$1"},
	{regexp.MustCompile(`^https://(events(?:\.eu)?\.pagerduty\.com)/integration/(\w+)/enqueue$`), "pagerduty://$1/$2"},
	{regexp.MustCompile(`^(?:https://)?(ntfy\.sh/.*)$`), "ntfy://$1"},
	{regexp.MustCompile(`^(ntfy|gotify)s://(.*)$`), "$1://$2"},
}

func serviceURL(pasted string) string {
	pasted = strings.TrimSpace(pasted)
	for _, own := range ownAddresses {
		if own.pattern.MatchString(pasted) {
			return own.pattern.ReplaceAllString(pasted, own.url)
		}
	}
	return pasted
}

// lookalikes suggest a service for what lacks a part of its URL, or might be another's. The first that matches counts.
var lookalikes = []struct {
	pattern *regexp.Regexp
	service string
}{
	{regexp.MustCompile(`^https://events(\.eu)?\.pagerduty\.com/|^[0-9a-f]{32}$`), "pagerduty"},
	{regexp.MustCompile(`^https://api(\.eu)?\.opsgenie\.com`), "opsgenie"},
	{regexp.MustCompile(`^https://api\.atlassian\.com/`), "jsm"},
	{regexp.MustCompile(`^https://api\.telegram\.org/|^tgram://`), "telegram"},
	{regexp.MustCompile(`^https://api\.pushover\.net/|^pover://`), "pushover"},
	{regexp.MustCompile(`^https://api\.pushbullet\.com/|^pbul://`), "pushbullet"},
	{regexp.MustCompile(`^https://maker\.ifttt\.com/`), "ifttt"},
	{regexp.MustCompile(`^https://api\.day\.app/|^barks://`), "bark"},
	{regexp.MustCompile(`^https://(hooks\.)?slack\.com/|^xox[a-z]-`), "slack"},
	{regexp.MustCompile(`^matrixs://`), "matrix"},
	{regexp.MustCompile(`^https?://.*/message\?token=`), "gotify"},
	{regexp.MustCompile(`^https?://.*/hooks/\w+/\w+$|^rockets?://`), "rocketchat"},
	{regexp.MustCompile(`^https?://.*/hooks/\w+$|^mmosts?://`), "mattermost"},
	{regexp.MustCompile(`^https?://[^/]+/[\w-]+/?(\?.*)?$`), "ntfy"},
}

// errNoService says how to write a URL that names no service. It shows nothing of the URL, which may hold a token.
func errNoService(text string) error {
	const rule = "must begin with the name of a service and ://"
	for _, like := range lookalikes {
		if !like.pattern.MatchString(text) {
			continue
		}
		svc := services[like.service]
		form := svc.form
		a := newAddress(&url.URL{})
		svc.open(a)
		if option := a.plainOption(); option != "" && strings.HasPrefix(text, "http://") {
			form += "?" + option
		}
		return fmt.Errorf("%s; for %s, write %s", rule, like.service, form)
	}
	return fmt.Errorf("%s, one of %s", rule, strings.Join(slices.Sorted(maps.Keys(services)), ", "))
}
