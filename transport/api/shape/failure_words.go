package shape

import "strings"

// Places are the frames as people read them. A directory with a # is left out: the fingerprint has masked its numbers, so that a
// group outlasts a release, and what remains names nothing.
func (f Failure) Places() []string {
	places := make([]string, len(f.Frames))
	for i, frame := range f.Frames {
		places[i] = frame
		if dir, rest, ok := strings.Cut(frame, "/"); ok && strings.Contains(dir, "#") && !strings.HasPrefix(dir, "<") {
			places[i] = rest
		}
	}
	return places
}
