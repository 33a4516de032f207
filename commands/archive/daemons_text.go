package archive

import (
	"cmp"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// sizeText shows bytes as people read them.
func sizeText(n uint64) string { return human.SizeUpTo(n, 1<<40) }

// words shows a word of the protocol, which has underscores for spaces.
func words(s string) string {
	b := []byte(s)
	for i := range b {
		if b[i] == '_' {
			b[i] = ' '
		}
	}
	return string(b)
}

// protoWord is a value of the daemon protocol in lower case, without the prefix of its enum.
func protoWord(code pb.ErrorCode) string {
	return strings.ToLower(strings.TrimPrefix(code.String(), "ERROR_CODE_"))
}

// archiveLabels has the console's names for table values and headings that were released under other ones.
var archiveLabels = map[string]string{"UNMET": strings.ToUpper(shape.VerdictLabel("unmet")), "mend": "repair", "a dry run": "disabled",
	"by age": "periodic", "when asked": "on request", "asked for": "requested", "says its client": "according to its client",
	"to carry": "to transfer", "made anew": "recreated", "READ BACK": "VERIFIED", "WAY": "TRANSPORT"}

// archiveLabel is for tables. A pipe gets the released text, which scripts may compare.
func archiveLabel(o *cli.Options, released string) string {
	if o.Stdio.IsTerminal {
		return archiveTerm(released)
	}
	return released
}

// archiveTerm is for sentences.
func archiveTerm(released string) string {
	return cmp.Or(archiveLabels[released], shape.VerdictLabel(released))
}
