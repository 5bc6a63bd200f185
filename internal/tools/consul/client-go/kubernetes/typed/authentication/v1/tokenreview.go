// Package v1 has the types of the real package that Consul names.
package v1

import (
	"context"

	api "k8s.io/api/authentication/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TokenReviewsGetter is never implemented.
type TokenReviewsGetter interface {
	TokenReviews() interface {
		Create(context.Context, *api.TokenReview, meta.CreateOptions) (*api.TokenReview, error)
	}
}
