/** The benchmark `django`. */
import { django } from '../../tests/field/django/member.ts';
import { runOnSite } from './on-site.ts';

await runOnSite('django', 'rotate-shop.ts', django.packages);
