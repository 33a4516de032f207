package demo

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"time"
)

const (
	copiedFolder = "product-photos"
	corruptFile  = "teapot.jpg"
)

// folders are what nas holds. The second is left for the visitor to copy.
var folders = map[string][]string{
	copiedFolder: {"kettle.jpg", "mug-blue.jpg", "mug-white.jpg", corruptFile, "tray.jpg"},
	"invoices":   {"january.pdf", "february.pdf", "march.pdf"},
}

func writeFolders(root string) error {
	modified := time.Now().AddDate(0, -1, 0)
	for folder, names := range folders {
		if err := os.MkdirAll(filepath.Join(root, folder), 0o755); err != nil {
			return err
		}
		for i, name := range names {
			path := filepath.Join(root, folder, name)
			content := make([]byte, 310_000+47_000*i)
			rand.Read(content)
			if err := os.WriteFile(path, content, 0o644); err != nil {
				return err
			}
			if err := os.Chtimes(path, modified, modified); err != nil {
				return err
			}
		}
	}
	return nil
}

// flipBit does what bit rot does: it changes the content, but neither the size nor the modification time.
func flipBit(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	before, err := file.Stat()
	if err != nil {
		return err
	}
	b := make([]byte, 1)
	if _, err := file.ReadAt(b, before.Size()/2); err != nil {
		return err
	}
	b[0] ^= 1
	if _, err := file.WriteAt(b, before.Size()/2); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, before.ModTime())
}
