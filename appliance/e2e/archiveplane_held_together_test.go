package e2e

import (
	"fmt"
	"slices"
)

func (r folderRig) allMet(n int) { r.plans(slices.Repeat([]string{" met: "}, n)...) }

func (r folderRig) encrypt(folder string, files int) {
	for i := range files {
		r.from.put(fmt.Sprintf("%s/%02d.jpg", folder, i), fmt.Sprint("encrypted beyond recognition ", folder, i))
	}
}
