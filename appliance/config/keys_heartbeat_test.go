package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheHeartbeatURLIsCheckedAndNeverShown(t *testing.T) {
	for url, rule := range map[string]string{
		"https://hc.example/s3cr3t?status=up": "",
		"hc.example/s3cr3t":                   "http:// or https://",
		"ftp://hc.example/s3cr3t":             "http:// or https://",
		"https:///s3cr3t":                     "a host",
		"https://hc.example/s3cr3t%zz":        "must be a URL",
		"https://hc.example:99999/s3cr3t":     "port",
		"https://hc.example/s3cr3t s3cr3t":    "spaces",
	} {
		c := Default()
		c.Server.HeartbeatURL = NewSecret(url)
		err := c.Validate()
		isNamed := err != nil && strings.Contains(err.Error(), "server.heartbeat_url") && strings.Contains(err.Error(), rule)
		if isNamed != (rule != "") || strings.Contains(fmt.Sprint(err, Show(c, nil)), "s3cr3t") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
