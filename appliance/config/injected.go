package config

import (
	"regexp"
	"strings"
)

var (
	// serviceLink matches what Kubernetes sets in every pod for a Service called signalbox or signalbox-something. The value
	// counts too: SIGNALBOX_PORT=8080 is somebody's attempt at a setting.
	serviceLink = regexp.MustCompile(`^\w+_(SERVICE_HOST=[\da-fA-F.:]+|SERVICE_PORT(_\w+)?=\d+|PORT=(tcp|udp|sctp)://.+|` +
		`PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=.+)$`)
	// imageChoice matches what a compose project's .env file names the image with.
	imageChoice = regexp.MustCompile(`^SIGNALBOX_(VERSION|TAG|IMAGE|IMAGE_TAG)=`)
)

// injected reports whether a "NAME=value" line has our prefix but belongs to a container platform.
func injected(line string) bool {
	return strings.HasPrefix(line, "SIGNALBOX_") && (serviceLink.MatchString(line) || imageChoice.MatchString(line))
}
