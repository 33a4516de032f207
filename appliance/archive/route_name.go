package archive

import (
	"strings"

	"signalbox/appliance/kit/truncate"
)

// AutoRouteName is the name of a route that is created because a policy, job, repair or restore needs one. If it is taken, a number follows.
func AutoRouteName(source, target string) string {
	return "auto-" + truncate.Bytes(source, 50) + "-to-" + truncate.Bytes(target, 50)
}

// IsAutoRouteName reports such a name, also if its daemons have been renamed since.
func IsAutoRouteName(name string) bool {
	daemons, isAuto := strings.CutPrefix(name, "auto-")
	return isAuto && strings.Contains(daemons, "-to-")
}
