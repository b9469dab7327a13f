/** Decides whether an image's name still means what a container runs. With the containerd store, each build has another id. */
import { isDeepStrictEqual } from 'node:util';
import type { Container } from '@rollcall/core/internal/units';

/** The fields of the engine's `GET /images/NAME/json?manifests=1` that Rollcall uses. */
export interface Image {
  readonly Id: string;
  readonly Config: Partial<Container['Config']>;
  readonly RootFS: { readonly Layers?: readonly string[] };
  /** Only the containerd store of Docker 28 and later lists them. */
  readonly Manifests?: readonly { readonly ID: string }[] | null;
}

/**
 * Returns whether the `named` image has the content that the container runs. `own` is the image from which the container
 * was created. The containerd store may have dropped it after a rebuild.
 */
export function isSameImage(container: Container, named: Image, own: Image | undefined): boolean {
  const manifest = container.ImageManifestDescriptor?.digest;
  if (named.Id === container.Image || named.Manifests?.some(({ ID }) => ID === manifest)) return true;
  return own !== undefined && isDeepStrictEqual(contentOf(named), contentOf(own));
}

/** Compose labels each image that it builds with its own version. */
function contentOf({ RootFS, Config }: Image): object {
  const { 'com.docker.compose.version': _version, ...labels } = Config.Labels ?? {};
  // The classic builder records the id of the parent image.
  return { layers: RootFS.Layers, ...Config, Labels: labels, Image: undefined };
}
