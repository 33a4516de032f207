package daemon

import (
	"crypto/sha256"
	"fmt"

	"signalbox/appliance/archive/files/beneath"
)

// FileState is the found_state of a finding: a short text that any write to the file changes. It leaves out the device, whose
// number may differ after every boot.
func FileState(st beneath.Stat) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendln(nil, st.Size, st.MtimeNS, st.Ino, st.CtimeNS)))
}
