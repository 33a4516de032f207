// Image writes the container image of deploy/Dockerfile from finished binaries, without an engine or a registry. It is a tool
// of the build and no part of the binary.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

func main() {
	version := flag.String("version", "", "tag of the image")
	epoch := flag.Int64("time", 0, "time of the image and its files, in seconds since 1970")
	binaries := flag.String("binaries", "", "directory with signalbox-linux-ARCH")
	notices := flag.String("notices", "", "file with the third-party licences")
	out := flag.String("out", "", "directory for the archives")
	flag.Parse()
	if err := write(*out, *binaries, *notices, *version, time.Unix(*epoch, 0).UTC(), flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// write makes an archive of each architecture for `docker load`, and one of them all for a registry.
func write(out, binaries, notices, version string, at time.Time, arches []string) error {
	if version == "" || len(arches) == 0 {
		return errors.New("usage: image -version VERSION -time SECONDS -binaries DIRECTORY -notices FILE -out DIRECTORY ARCH [ARCH ...]")
	}
	prefix := filepath.Join(out, "signalbox_"+version+"_")
	var images []image
	for _, arch := range arches {
		img, err := newImage(arch, filepath.Join(binaries, "signalbox-linux-"+arch), notices, version, at)
		if err != nil {
			return err
		}
		if err := writeArchive(prefix+arch+".image.tar", loadable(img, version), at); err != nil {
			return err
		}
		images = append(images, img)
	}
	return writeArchive(prefix+"all.oci.tar", layout(images, version), at)
}

func writeArchive(path string, entries []entry, at time.Time) error {
	archive, err := pack(entries, at)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, archive, 0o644); err != nil {
		return err
	}
	fmt.Println(path)
	return nil
}
