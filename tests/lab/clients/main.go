// Lists a cloud's images with gophercloud's defaults: the login from OS_*, the public endpoints, the system's trust.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	provider := must(openstack.AuthenticatedClient(ctx, must(openstack.AuthOptionsFromEnv())))
	glance := must(openstack.NewImageV2(provider, gophercloud.EndpointOpts{}))
	fmt.Println(glance.Endpoint)
	for _, image := range must(images.ExtractImages(must(images.List(glance, nil).AllPages(ctx)))) {
		fmt.Println(image.Name)
	}
}
