// Applies CDI devices to the OCI specification on the standard input with the reference library: cdi_reference FOLDER DEVICE...
package main

import (
	"encoding/json"
	"log"
	"os"

	oci "github.com/opencontainers/runtime-spec/specs-go"
	"tags.cncf.io/container-device-interface/pkg/cdi"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	var spec oci.Spec
	must(json.NewDecoder(os.Stdin).Decode(&spec))
	cache, err := cdi.NewCache(cdi.WithSpecDirs(os.Args[1]), cdi.WithAutoRefresh(false))
	must(err)
	must(cache.Refresh())
	_, err = cache.InjectDevices(&spec, os.Args[2:]...)
	must(err)
	must(json.NewEncoder(os.Stdout).Encode(spec))
}
