package operator

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func warmUp() time.Duration {
	duration, _ := time.ParseDuration(os.Getenv("WARM_UP"))
	return duration
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	check := func(context.Context) (bool, error) { return condition(), nil }
	pause := max(warmUp()/20, 50*time.Millisecond)
	must(t, wait.PollUntilContextTimeout(t.Context(), pause, 2*warmUp()+time.Minute, true, check))
}

// start runs a new environment with the operator, and returns a client without a cache.
func start(t *testing.T) client.Client {
	ctrl.SetLogger(logr.Discard())
	environment := &envtest.Environment{CRDDirectoryPaths: []string{"manifests.yaml"}}
	hooks := &environment.WebhookInstallOptions
	hooks.Paths = []string{"manifests.yaml"}
	// Without a route to the outside, the real kube-apiserver finds no address of its own.
	environment.ControlPlane.GetAPIServer().Configure().Set("advertise-address", "192.0.2.1")
	cluster, err := environment.Start()
	must(t, err)
	t.Cleanup(func() { must(t, environment.Stop()) })

	server := webhook.NewServer(webhook.Options{
		Host: hooks.LocalServingHost, Port: hooks.LocalServingPort, CertDir: hooks.LocalServingCertDir,
	})
	manager, err := ctrl.NewManager(cluster, ctrl.Options{
		WebhookServer:           server,
		Metrics:                 metrics.Options{BindAddress: "0"},
		Controller:              config.Controller{SkipNameValidation: new(true)},
		LeaderElection:          true,
		LeaderElectionID:        "sites",
		LeaderElectionNamespace: "default",
	})
	must(t, err)
	handler := RejectLatest(admission.NewDecoder(manager.GetScheme()))
	manager.GetWebhookServer().Register("/pods", &admission.Webhook{Handler: handler})
	reconciler := &Reconciler{manager.GetClient(), warmUp()}
	must(t, ctrl.NewControllerManagedBy(manager).For(NewSite()).Owns(&appsv1.Deployment{}).Complete(reconciler))
	stopped := make(chan error)
	go func() { stopped <- manager.Start(t.Context()) }()
	t.Cleanup(func() { must(t, <-stopped) })
	eventually(t, func() bool { return server.StartedChecker()(nil) == nil })

	direct, err := client.New(cluster, client.Options{})
	must(t, err)
	return direct
}

// The environments run at the same time, and use the same names.
func TestSitesBecomeReady(t *testing.T) {
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			api, site, deployment := start(t), NewSite(), &appsv1.Deployment{}
			site.SetNamespace("default")
			site.SetName("shop")
			must(t, api.Create(t.Context(), site))
			key := client.ObjectKeyFromObject(site)
			eventually(t, func() bool {
				must(t, api.Get(t.Context(), key, site))
				ready, _, _ := unstructured.NestedBool(site.Object, "status", "ready")
				return ready
			})
			must(t, api.Get(t.Context(), key, deployment))
			if image := deployment.Spec.Template.Spec.Containers[0].Image; image != "web:1" {
				t.Fatalf("the image is %q, and not the default of the schema", image)
			}
			if deployment.Status.ObservedGeneration != 0 {
				t.Fatal("a built-in controller has written the Deployment's status")
			}
		})
	}
}

// On skipped time, this environment's certificates are issued after the clock has jumped.
func TestWebhookRejectsUnpinnedImages(t *testing.T) {
	api, pod := start(t), &corev1.Pod{}
	pod.Namespace, pod.Name = "default", "web"
	pod.Spec.ServiceAccountName = "absent"
	pod.Spec.Containers = []corev1.Container{{Name: "web", Image: "web:latest"}}
	eventually(t, func() bool {
		err := api.Create(t.Context(), pod.DeepCopy(), client.DryRunAll)
		return err != nil && strings.Contains(err.Error(), "pin the image")
	})
	pod.Spec.Containers[0].Image = "web:1"
	must(t, api.Create(t.Context(), pod))
}
