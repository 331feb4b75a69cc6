// Package operator is a small controller-runtime project, which the tests run under envtest.
package operator

import (
	"context"
	"errors"
	"os"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

// NewSite returns an empty object of the custom kind.
func NewSite() *unstructured.Unstructured {
	site := &unstructured.Unstructured{}
	site.SetAPIVersion("example.com/v1")
	site.SetKind("Site")
	return site
}

// Reconciler gives each Site a Deployment, and calls the Site ready after WarmUp.
type Reconciler struct {
	client.Client
	WarmUp time.Duration
}

func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	site := NewSite()
	if err := r.Get(ctx, request.NamespacedName, site); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	image, _, _ := unstructured.NestedString(site.Object, "spec", "image")
	deployment := &appsv1.Deployment{}
	deployment.Name, deployment.Namespace = site.GetName(), site.GetNamespace()
	_, err := ctrl.CreateOrUpdate(ctx, r.Client, deployment, func() error {
		if deployment.Spec.Selector == nil {
			labels := map[string]string{"site": site.GetName()}
			deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
			deployment.Spec.Template.Labels = labels
			deployment.Spec.Template.Spec.Containers = []corev1.Container{{Name: "web"}}
		}
		deployment.Spec.Template.Spec.Containers[0].Image = image
		return ctrl.SetControllerReference(site, deployment, r.Scheme())
	})
	if err != nil {
		return ctrl.Result{}, err
	}
	if left := time.Until(site.GetCreationTimestamp().Add(r.WarmUp)); left > 0 {
		return ctrl.Result{RequeueAfter: left}, nil
	}
	site.Object["status"] = map[string]any{"ready": true}
	err = r.Status().Update(ctx, site)
	if os.Getenv("DROP_ERRORS") != "" { // A bug for `test --suite` to find.
		err = nil
	}
	return ctrl.Result{}, err
}

// RejectLatest is a validating webhook for pods.
func RejectLatest(decoder admission.Decoder) admission.HandlerFunc {
	return func(_ context.Context, request admission.Request) admission.Response {
		pod := &corev1.Pod{}
		if err := decoder.Decode(request, pod); err != nil {
			return admission.Errored(400, err)
		}
		if pod.Spec.Containers[0].Image == "web:latest" {
			return admission.Errored(403, errors.New("pin the image"))
		}
		return admission.Allowed("")
	}
}
