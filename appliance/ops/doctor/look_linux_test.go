package doctor

import "testing"

func TestEveryNamedFileSystemHasARule(t *testing.T) {
	t.Parallel()
	for _, name := range fileSystemTypes {
		wantOne(t, Storage{Type: name}.Judge(), "file_system: The data directory is")
	}
}
