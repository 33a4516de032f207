package server

import (
	"context"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/store"
)

func counter(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

// gauge is a value in memory that is read when it is asked for.
func gauge(name, help string, read func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read)
}

// scrapeTimeout bounds the reads of one scrape.
const scrapeTimeout = 2 * time.Second

// scraped is a gauge whose value is read from the database or the disk when it is asked for; -1 says that it could not be read.
func scraped[N int | int64 | float64](name, help string, read func(context.Context) (N, error)) prometheus.Collector {
	return gauge(name, help, func() float64 {
		ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
		defer cancel()
		v, err := read(ctx)
		if err != nil {
			return -1
		}
		return float64(v)
	})
}

// serverMetrics tell what runs, and how much room it has.
func serverMetrics(version, dataDir string) []prometheus.Collector {
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "signalbox_build_info", Help: "Always 1; the labels identify the build."},
		[]string{"version", "goversion"})
	build.WithLabelValues(version, runtime.Version()).Set(1)
	return []prometheus.Collector{
		build,
		scraped("signalbox_disk_free_bytes", "What the server may still use in its data directory.", func(context.Context) (float64, error) {
			free, _, err := store.DiskSpace(dataDir)
			return float64(free), err
		}),
		scraped("signalbox_disk_size_bytes", "Size of the data directory's file system.", func(context.Context) (float64, error) {
			_, size, err := store.DiskSpace(dataDir)
			return float64(size), err
		}),
	}
}
