package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"time"
)

// user runs the server, and owns the directories of the image.
const user = 65532

// directories are where volumes are mounted. A new volume takes owner and mode from them.
var directories = []entry{
	{name: "agent/", mode: 0o755, owner: user},
	{name: "data/", mode: 0o700, owner: user},
	{name: "trust/", mode: 0o755, owner: user},
}

// container says how an engine runs the image, in the field names of Docker's image format.
type container struct {
	User, StopSignal      string
	Env, Entrypoint, Cmd  []string
	Volumes, ExposedPorts map[string]struct{}
	Labels                map[string]string
	Healthcheck           healthcheck
}

type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

func newContainer(version string) container {
	return container{
		User:         fmt.Sprintf("%d:%d", user, user),
		StopSignal:   "SIGTERM",
		Env:          []string{"SIGNALBOX_DATA_DIR=/data", "SIGNALBOX_LISTEN=0.0.0.0:7700"},
		Entrypoint:   []string{"/signalbox"},
		Cmd:          []string{"serve"},
		Volumes:      map[string]struct{}{"/data": {}},
		ExposedPorts: map[string]struct{}{"7700/tcp": {}},
		Labels:       map[string]string{"org.opencontainers.image.version": version},
		Healthcheck: healthcheck{Test: []string{"CMD", "/signalbox", "healthcheck", "--request-timeout", "4s"},
			Interval: 15 * time.Second, Timeout: 5 * time.Second, StartPeriod: time.Hour, Retries: 3},
	}
}

type platform struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant,omitempty"`
}

var platforms = map[string]platform{"amd64": {"linux", "amd64", ""}, "arm64": {"linux", "arm64", ""}, "armv7": {"linux", "arm", "v7"}}

// The media types are Docker's: OCI's own format has no health check, and podman drops it there.
const (
	layerType    = "application/vnd.docker.image.rootfs.diff.tar.gzip"
	configType   = "application/vnd.docker.container.image.v1+json"
	manifestType = "application/vnd.docker.distribution.manifest.v2+json"
	listType     = "application/vnd.docker.distribution.manifest.list.v2+json"
)

// image is the image of one platform.
type image struct{ layer, config, manifest blob }

func newImage(arch, binary, notices, version string, at time.Time) (image, error) {
	target, ok := platforms[arch]
	if !ok {
		return image{}, fmt.Errorf("the architecture must be amd64, arm64 or armv7, got %q", arch)
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return image{}, err
	}
	licences, err := os.ReadFile(notices)
	if err != nil {
		return image{}, err
	}
	files, err := pack(append([]entry{{name: "signalbox", mode: 0o755, content: program},
		{name: "THIRD_PARTY_NOTICES.txt", mode: 0o644, content: licences}}, directories...), at)
	if err != nil {
		return image{}, err
	}
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, err = w.Write(files)
	if err := errors.Join(err, w.Close()); err != nil {
		return image{}, err
	}

	layer := newBlob(layerType, zipped.Bytes())
	config := jsonBlob(configType, struct {
		platform
		Created time.Time `json:"created"`
		Config  container `json:"config"`
		RootFS  object    `json:"rootfs"`
		History []object  `json:"history"`
	}{target, at, newContainer(version), object{"type": "layers", "diff_ids": []string{digest(files)}},
		[]object{{"created": at, "created_by": "make image"}}})
	manifest := jsonBlob(manifestType, object{"schemaVersion": 2, "mediaType": manifestType, "config": config, "layers": []blob{layer}})
	manifest.Platform = &target
	return image{layer: layer, config: config, manifest: manifest}, nil
}

// loadable is the archive that `docker load` and `podman load` read.
func loadable(img image, version string) []entry {
	config, layer := img.config.entry(), img.layer.entry()
	return []entry{config, layer, jsonEntry("manifest.json", []object{
		{"Config": config.name, "Layers": []string{layer.name}, "RepoTags": []string{"signalbox:" + version, "signalbox:latest"}},
	})}
}

// layout is an OCI image layout with one list of all images.
func layout(images []image, version string) []entry {
	var entries []entry
	var manifests []blob
	for _, img := range images {
		entries = append(entries, img.layer.entry(), img.config.entry(), img.manifest.entry())
		manifests = append(manifests, img.manifest)
	}
	list := jsonBlob(listType, object{"schemaVersion": 2, "mediaType": listType, "manifests": manifests})
	list.Annotations = map[string]string{"org.opencontainers.image.ref.name": version}
	return append(entries, list.entry(),
		jsonEntry("index.json", object{"schemaVersion": 2, "manifests": []blob{list}}),
		jsonEntry("oci-layout", object{"imageLayoutVersion": "1.0.0"}))
}
