package e2e

import (
	"fmt"
)

// repository has six working files, and many more in .git.
func (r folderRig) repository(dir string) (working, internal []string) {
	for i := range 6 {
		working = append(working, fmt.Sprintf("%s/%d.c", dir, i))
	}
	for i := range 20 {
		internal = append(internal, fmt.Sprintf("%s/.git/objects/5a/%038d", dir, i))
	}
	for _, name := range append(working, internal...) {
		r.from.put(name, "the bytes of "+name)
	}
	r.from.put(dir+"/.git/HEAD", "ref: refs/heads/main\n")
	return working, internal
}
