// Package ondisk is imported by the tests of a package that prove something about disks. `make test` keeps temporary files in
// memory, and names in SIGNALBOX_DISK where they would lie otherwise; the import puts them back there.
package ondisk

import "os"

func init() {
	if dir := os.Getenv("SIGNALBOX_DISK"); dir != "" {
		if err := os.Setenv("TMPDIR", dir); err != nil {
			panic(err)
		}
	}
}
