package sniff

// Verdict is what the classes say about a file that got other bytes. It is stored.
type Verdict string

// The verdicts.
const (
	Unclear Verdict = ""
	Revised Verdict = "revised" // it still looks like what it was, and has a size of the same order
	Garbled Verdict = "garbled" // it has stopped being what it was
)

// sameOrder is by which factor an edit may change a size.
const sameOrder = 4

// State is a file before or after a change.
type State struct {
	Class Class
	Size  uint64
}

// Judge compares two states of a file. Files that an earlier release has hashed have no class, and reading them all again would
// take hours, so the name then says what the file was.
func Judge(name string, was, now State) Verdict {
	if was.Class == Unknown && was.Size > 0 {
		was.Class = promisedBy(name)
		if was.Class == Signed && now.Class != Random && now.Class != Blank { // such as a placeholder of Git LFS, which it may always have been
			return Unclear
		}
	}
	if isLost(was.Class, now.Class) {
		return Garbled
	}
	// A signature alone proves little, since some ransomware spares the beginning of a file.
	isKept := was.Class == now.Class && (now.Class == Text || now.Class == Framed)
	if isKept && now.Size >= leastBytes && now.Size <= sameOrder*was.Size && was.Size <= sameOrder*now.Size {
		return Revised
	}
	return Unclear
}

// JudgeNew finds a file garbled that is named after a removed one, such as "cv.pdf.locked", and has random bytes.
func JudgeNew(name string, now State, removed func(name string) (was State, found bool)) Verdict {
	if now.Class != Random || IsCompressed(name) {
		return Unclear
	}
	for _, former := range WithoutSuffixes(name) {
		if was, found := removed(former); found {
			return Judge(former, was, now)
		}
	}
	return Unclear
}

func isLost(was, now Class) bool {
	switch was {
	case Framed, Signed:
		return now != Framed && now != Signed && now != Unknown
	case Text: // programs do change between a text and a binary form of their settings
		return now == Random || now == Blank
	case Other:
		return now == Random
	}
	return false
}
