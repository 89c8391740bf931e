// naga includes this header. The kernels use nothing of it.
