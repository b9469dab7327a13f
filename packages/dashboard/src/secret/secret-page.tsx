import { useQuery } from '../api/use-query.ts';
import { CurrentRotation } from '../secret-actions/current-rotation.tsx';
import { SecretActions } from '../secret-actions/secret-actions.tsx';
import { SecretPolicy } from '../secret-actions/secret-policy.tsx';
import { Age } from '../ui/age.tsx';
import { Page } from '../ui/page.tsx';
import { MapCard } from './map-card.tsx';

export function SecretPage({ name }: { readonly name: string }) {
  const query = useQuery('showMap', 'rotations', { params: { name } });
  // An unknown or forbidden secret gets one error, not one for each part.
  const isKnown = query.data !== undefined || ![undefined, 403, 404].includes(query.error?.status);
  const newest = query.data?.versions.at(-1);
  const subtitle = newest && (
    <>
      Version {newest.version}, created <Age time={newest.createdAt} />
    </>
  );
  return (
    <Page title={name} subtitle={subtitle} actions={isKnown && <SecretActions name={name} />}>
      {isKnown && <CurrentRotation id={name} />}
      <MapCard query={query} />
      {isKnown && <SecretPolicy name={name} />}
    </Page>
  );
}
