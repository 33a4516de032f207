package archive

import (
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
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
